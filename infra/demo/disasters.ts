import { setTimeout as sleep } from 'node:timers/promises'
import type { Process } from '../servers/process.ts'
import { patienceMs, until } from '../servers/until.ts'
import type { Shop } from '../shop/shop.ts'
import type { Ledger } from './ledger.ts'
import { lookIntoMysql, lookIntoPostgres, type PreparedBranches } from './prepared-branches.ts'

const pollMs = 20
const leaderPollMs = 200 // each check sends a request to every coordinator
const idleMs = 500 // orders that were let pass are in flight by then
const frozenMs = 150 // the branches of other instances usually end in this time
const maxTries = 40 // to kill a service while it holds prepared branches; under load the first or second does

/** What happened, for the screen. */
export interface Disaster {
  readonly killed: string
  readonly found: string
  /** The longest time after the kill in which no order was committed. */
  readonly pauseMs: number
}

/** What the disasters strike. Each throws when `signal` aborts while it waits. */
export interface Scene {
  readonly shop: Shop
  readonly ledger: Ledger
  readonly signal: AbortSignal
}

/** Kills the leading coordinator, sees a leader of a higher term, and starts the killed one again. */
export async function killLeader(scene: Scene): Promise<Disaster> {
  const { shop, signal } = scene
  const before = await waitFor(() => shop.leader(), signal)
  const { service, term } = before
  const pid = service.pid
  const pause = watchPause(scene)
  await service.kill()
  const after = await waitFor(
    async () => {
      const leader = await shop.leader()
      return leader !== undefined && leader.term > term ? leader : undefined
    },
    signal,
    leaderPollMs,
  )
  const pauseMs = await pause.end()
  await service.start()
  return {
    killed: `${service.name} (pid ${pid})`,
    found: `${after.service.name} took over`,
    pauseMs,
  }
}

/**
 * Kills one of two instances of payments while branches are prepared; the other instance resolves them. Undefined when
 * the orders were over before.
 */
export async function killPaymentsInstance(scene: Scene): Promise<Disaster | undefined> {
  const [instance] = scene.shop.payments
  await using database = await lookIntoPostgres(scene.shop.paymentsDatabase.url)
  const killed = await killWhilePrepared(instance, database, scene)
  if (killed === undefined) return undefined
  await untilEnded(killed.prepared, database, scene.signal)
  const pauseMs = await killed.pause.end()
  await instance.start()
  return {
    killed: `${instance.name} (pid ${killed.pid}) with ${orders(killed.prepared.length)} in the middle of a commit`,
    found: 'the other instance took over',
    pauseMs,
  }
}

/** Kills the only instance of orders while it holds prepared branches. Undefined when the orders were over before. */
export async function killOrders(scene: Scene): Promise<Disaster | undefined> {
  await using database = await lookIntoPostgres(scene.shop.ordersDatabase.url)
  return await killOnlyInstance(scene.shop.orders, database, scene)
}

/** Kills the only instance of loyalty while it holds prepared branches. Undefined when the orders were over before. */
export async function killLoyalty(scene: Scene): Promise<Disaster | undefined> {
  const { loyalty, loyaltyDatabase } = scene.shop
  if (loyalty === undefined || loyaltyDatabase === undefined) throw new Error('This shop has no service loyalty.')
  await using database = await lookIntoMysql(loyaltyDatabase.url)
  return await killOnlyInstance(loyalty, database, scene)
}

/** Kills a service while it holds prepared branches; it resolves them when it is back. */
async function killOnlyInstance(
  service: Process,
  database: PreparedBranches,
  scene: Scene,
): Promise<Disaster | undefined> {
  const killed = await killWhilePrepared(service, database, scene)
  if (killed === undefined) return undefined
  await service.start()
  await untilEnded(killed.prepared, database, scene.signal)
  return {
    killed: `${service.name} (pid ${killed.pid}) with ${orders(killed.prepared.length)} in the middle of a commit`,
    found: `${service.name} restarted and finished its work`,
    pauseMs: await killed.pause.end(),
  }
}

interface KilledWhilePrepared {
  readonly pid: number | undefined
  readonly prepared: readonly string[]
  readonly pause: PauseWatch
}

/**
 * Waits for a moment when branches are prepared, kills the service, and counts what was left prepared: none means
 * trying again. Undefined when all orders were over before.
 */
async function killWhilePrepared(
  service: Process,
  database: PreparedBranches,
  scene: Scene,
): Promise<KilledWhilePrepared | undefined> {
  for (let attempt = 1; attempt <= maxTries; attempt += 1) {
    do {
      if (!(await isPrepared(database, scene))) return undefined
    } while (!(await freezeIfPrepared(service, database)))
    const { pid } = service
    const pause = watchPause(scene)
    await service.kill()
    const prepared = await database.list()
    if (prepared.length > 0) return { pid, prepared, pause }
    await service.start()
    await pause.end()
  }
  throw new Error(`${service.name} was never killed with a branch prepared, in ${maxTries} kills.`)
}

/**
 * Freezes the service, and lets it continue unless a branch stays prepared. A kill that comes too late costs a restart,
 * during which the orders may run out. Windows cannot freeze a process.
 */
async function freezeIfPrepared({ pid }: Process, database: PreparedBranches): Promise<boolean> {
  if (pid === undefined || process.platform === 'win32') return true
  let isHeld = false
  process.kill(pid, 'SIGSTOP')
  try {
    const before = await database.list()
    await sleep(frozenMs)
    isHeld = (await database.list()).some((name) => before.includes(name))
    return isHeld
  } finally {
    if (!isHeld) process.kill(pid, 'SIGCONT')
  }
}

/** Waits until a branch is prepared. Returns false when no more orders are placed. */
async function isPrepared(database: PreparedBranches, { ledger, signal }: Scene): Promise<boolean> {
  const patientUntilMs = performance.now() + idleMs
  const look = async (): Promise<'prepared' | 'idle' | undefined> => {
    if ((await database.list()).length > 0) return 'prepared'
    return ledger.inFlight === 0 && performance.now() > patientUntilMs ? 'idle' : undefined
  }
  return (await waitFor(look, signal, 0)) === 'prepared'
}

async function untilEnded(prepared: readonly string[], database: PreparedBranches, signal: AbortSignal): Promise<void> {
  await waitFor(async () => !(await database.list()).some((name) => prepared.includes(name)), signal)
}

/** Waits for a result other than undefined and false. It throws as soon as `signal` aborts. */
function waitFor<T>(
  look: () => T | Promise<T>,
  signal: AbortSignal,
  pauseMs = pollMs,
): Promise<Exclude<T, undefined | false>> {
  const unlessAborted = (): T | Promise<T> => {
    signal.throwIfAborted()
    return look()
  }
  return until(unlessAborted, patienceMs, pauseMs)
}

interface PauseWatch {
  /** Waits until an order is committed, or all are over, and returns the longest pause since the watch began. */
  end(): Promise<number>
}

function watchPause({ ledger, signal }: Scene): PauseWatch {
  const earlier = ledger.waits.length
  const beganAtMs = performance.now()
  return {
    end: async () => {
      const endedAtMs = performance.now()
      await waitFor(() => ledger.lastCommittedAtMs > endedAtMs || ledger.inFlight === 0, signal)
      const commitsAtMs = ledger.waits.slice(earlier).map(({ toMs }) => toMs)
      return Math.max(0, ...commitsAtMs.map((atMs, n) => atMs - (commitsAtMs[n - 1] ?? beganAtMs)))
    },
  }
}

function orders(count: number): string {
  return `${count} ${count === 1 ? 'order' : 'orders'}`
}
