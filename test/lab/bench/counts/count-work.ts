import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { connect } from '@nats-io/transport-node'
import { startBroker, whyNoNatsServer } from '../../../../infra/servers/nats.ts'
import { postgresStore } from '../transfer/bank-store.ts'
import { checkBooks } from '../transfer/books.ts'
import { System } from '../transfer/system.ts'
import type { Counts, Meter } from './meters.ts'

export interface CountOptions {
  readonly warmUp: number
  /** The number of transfers for each meter. */
  readonly transfers: number
  readonly meters: readonly Meter[]
  /** The least time from the start of one transfer to that of the next. */
  readonly paceMs?: number
}

/** The work of one transfer, as one meter has counted it. */
export interface Pass {
  readonly meter: Meter
  readonly ms: number
  readonly messages: number
  /** The counts of one process in each role: the mean of the two services, and of the two followers. */
  readonly roles: Readonly<Record<string, Counts>>
}

/** A pass is repeated if there was an election in it, which is rare even on a busy machine. */
const maxAttempts = 5

/** Starts a system, and counts the work of transfers with the default options and one in flight. */
export async function countWork(
  name: 'floor' | 'verdict',
  { warmUp, transfers, meters, paceMs = 0 }: CountOptions,
): Promise<readonly Pass[]> {
  await using stack = new AsyncDisposableStack()
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-counts-')))
  // The server of NATS_URL is not used, because all messages on the server are counted.
  const nats = stack.use(await startBroker(whyNoNatsServer() === undefined ? 'nats-server' : 'own'))
  const environment = { NODE_OPTIONS: `--import=${new URL('preload.ts', import.meta.url).href}`, METER_SOCKETS: folder }
  const system = stack.adopt(await System.start(name, nats, folder, { environment }), (started) => started.stop())
  const listener = stack.adopt(await connect({ servers: nats.url }), (connection) => connection.close())
  await system.runExactly(warmUp, { inFlight: 8 })

  async function count(meter: Meter, leader: string | undefined): Promise<Pass> {
    const startedMs = performance.now()
    const processes = [...system.pids].flatMap(([process, pid]) => {
      const role = roleOf(process, leader)
      return role === undefined ? [] : [{ role, socket: join(folder, String(pid)) }]
    })
    const running = await Promise.all(
      processes.map(async ({ role, socket }) => ({ role, stop: await startMeter(socket, meter) })),
    )
    const all = listener.subscribe('>', { callback: () => undefined })
    await listener.flush()
    await system.runExactly(transfers, { paceMs })
    await all.drain()
    const counted = await Promise.all(running.map(async ({ role, stop }) => ({ role, counts: await stop() })))
    const roles: Record<string, Counts> = {}
    for (const [role, members] of Map.groupBy(counted, (member) => member.role)) {
      const mean: Counts = {}
      for (const [what, total] of members.flatMap(({ counts }) => Object.entries(counts)))
        mean[what] = (mean[what] ?? 0) + total / transfers / members.length
      roles[role] = mean
    }
    return { meter, ms: (performance.now() - startedMs) / transfers, messages: all.getReceived() / transfers, roles }
  }

  async function countInOneTerm(meter: Meter): Promise<Pass> {
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      const leader = await system.leader()
      const pass = await count(meter, leader?.member.process.name)
      if (name === 'floor' || (leader !== undefined && leader.term === (await system.leader())?.term)) return pass
    }
    throw new Error(`The leader changed in each of ${maxAttempts} attempts to count. Try again on a quieter machine.`)
  }

  const passes: Pass[] = []
  for (const meter of meters) passes.push(await countInOneTerm(meter))
  await checkBooks(name, system, postgresStore)
  return passes
}

/**
 * The counts of a pass by names such as `leader kB`. The messages are those of the meter that slows the transfers
 * least.
 */
export function tableOf({ meter, messages, roles }: Pass): Counts {
  const table: Counts = meter === 'bytes' ? { 'NATS messages': messages } : {}
  for (const role of Object.keys(roles).toSorted())
    for (const [what, count] of Object.entries(roles[role] ?? {})) table[`${role} ${what}`] = count
  return table
}

/** Database servers and NATS have no role, because they are not counted. */
function roleOf(process: string, leader: string | undefined): string | undefined {
  if (process.startsWith('coordinator-')) return process === leader ? 'leader' : 'follower'
  if (process.startsWith('bank-')) return 'service'
  return process === 'client' ? process : undefined
}

/** Starts a meter in another process, and returns a function that stops it. */
async function startMeter(path: string, meter: Meter): Promise<() => Promise<Counts>> {
  const socket = createConnection(path)
  socket.write(meter)
  await once(socket, 'data')
  return async () => (await json(socket.end())) as Counts
}
