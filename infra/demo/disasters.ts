import { setTimeout as sleep } from 'node:timers/promises'
import type { Process } from '../servers/process.ts'
import type { Shop } from '../shop/shop.ts'
import type { Ledger } from './ledger.ts'
import { lookIntoMysql, lookIntoPostgres, type PreparedBranches } from './prepared-branches.ts'

const pollMs = 20
const idleMs = 500 // orders that were let pass are in flight by then
const frozenMs = 150 // the branches of other instances usually end in this time
const maxTries = 40 // to kill a service while it holds prepared branches; under load the first or second does

/** What happened, for the screen. */
export interface Disaster {
  readonly killed: string
  readonly found: string
  /** The longest time around the kill in which no order was committed. */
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
  const before = await until(() => shop.leader(), signal)
  const { service, term } = before
  const pid = service.pid
  const pause = watchPause(scene)
  await service.kill()
  const after = await until(async () => {
    const leader = await shop.leader()
    return leader !== undefined && leader.term > term ? leader : undefined
  }, signal)
  const pauseMs = await pause.end()
  await service.start()
  return {
    killed: `${service.name} (pid ${pid}), leader of term ${term}`,
    found: `${after.service.name} leads in term ${after.term}`,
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
    killed: `${instance.name} (pid ${killed.pid}) with ${branches(killed.prepared.length)} prepared in its database`,
    found: 'finished by the other instance',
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
    killed: `${service.name} (pid ${killed.pid}) with ${branches(killed.prepared.length)} prepared in its database`,
    found: 'finished after the restart',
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
  return await until(
    async () => {
      if ((await database.list()).length > 0) return true
      return ledger.inFlight === 0 && performance.now() > patientUntilMs ? false : undefined
    },
    signal,
    0,
  )
}

async function untilEnded(prepared: readonly string[], database: PreparedBranches, signal: AbortSignal): Promise<void> {
  await until(async () => ((await database.list()).some((name) => prepared.includes(name)) ? undefined : true), signal)
}

async function until<T>(look: () => Promise<T | undefined>, signal: AbortSignal, pauseMs: number = pollMs): Promise<T> {
  for (;;) {
    signal.throwIfAborted()
    const found = await look()
    if (found !== undefined) return found
    await sleep(pauseMs)
  }
}

interface PauseWatch {
  /** Waits until an order is committed, or all are over, and returns the longest pause since the watch began. */
  end(): Promise<number>
}

function watchPause({ ledger, signal }: Scene): PauseWatch {
  let longestMs = 0
  let lastMs = ledger.lastCommittedAtMs
  const look = (): void => {
    longestMs = Math.max(longestMs, ledger.lastCommittedAtMs - lastMs)
    lastMs = ledger.lastCommittedAtMs
  }
  // `unref()`, so that the timer keeps no interrupted process alive.
  const timer = setInterval(look, 1).unref()
  signal.addEventListener('abort', () => clearInterval(timer), { once: true })
  return {
    end: async () => {
      const endedAtMs = performance.now()
      const hasResumed = (): boolean => ledger.lastCommittedAtMs > endedAtMs || ledger.inFlight === 0
      await until(async () => (hasResumed() ? true : undefined), signal)
      clearInterval(timer)
      look()
      return longestMs
    },
  }
}

function branches(count: number): string {
  return `${count} ${count === 1 ? 'branch' : 'branches'}`
}
