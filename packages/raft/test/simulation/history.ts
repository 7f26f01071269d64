import { byObject, linearize, type ObservedOperation } from '../../../testing/src/linearizability.ts'
import type { ConsensusName } from '../../src/core/log/entry.ts'
import { Administrator } from './administrator.ts'
import { checkBrokenLinks } from './broken-links.ts'
import { restoreAfterStop } from './clean-stop.ts'
import { Clients } from './clients.ts'
import { Copies } from './copies.ts'
import { drawHistoryConfig } from './fault-rates.ts'
import { Faults } from './faults.ts'
import { Group, simulationOf } from './group.ts'
import { type Call, register, withoutUnseen } from './register.ts'
import { Restarts } from './restarts.ts'
import { joinOverThinLink } from './slow-follower.ts'
import { checkSlowTakeover } from './slow-takeover.ts'

/**
 * Duration of the faults, in shortest election time-outs: enough for some elections, and short enough for many seeds.
 */
const faultyTimeouts = 30
/** Upper limit until everything is decided and replicated afterwards, in shortest election time-outs. */
const recoveryTimeouts = 120

/** The result of a history. One in which nothing happens proves nothing. */
export interface History {
  readonly replicas: number
  readonly virtualMs: number
  readonly operations: number
  readonly uncertain: number
  readonly terms: number
  readonly faults: ReadonlyMap<string, number>
  readonly events: ReadonlyMap<string, number>
  readonly traceHash: string
}

/**
 * From this seed on, each even one has spare followers. The seeds that tests and mutants name are lower, and keep their
 * histories.
 */
export const firstSeedWithSpares = 1_000_000

/** From this seed on, replicas apply their backlog in small parts. */
export const firstSeedWithParts = 2_000_000

/**
 * Runs one history of a group, which its seed determines: first faults, then a time without, in which everything is
 * decided.
 * @throws Error when a promise of Raft was broken; its message explains how to repeat the history.
 */
export async function runHistory(
  seed: number,
  print?: (line: string) => void,
  consensus: ConsensusName = 'raft',
): Promise<History> {
  try {
    return await run(seed, consensus, print)
  } catch (cause) {
    const what = cause instanceof Error ? cause.message : String(cause)
    const option = consensus === 'raft' ? '' : ` --consensus ${consensus}`
    throw new Error(`${what}\nTo see it again: npm run lab -- simulate:raft --${option} --from ${seed} --trace`, {
      cause,
    })
  }
}

async function run(seed: number, consensus: ConsensusName, print?: (line: string) => void): Promise<History> {
  const simulation = simulationOf(seed, print)
  const drawn = drawHistoryConfig(simulation.random.fork('circumstances'), consensus)
  const hasSpares = seed >= firstSeedWithSpares && seed % 2 === 0
  const settings = {
    ...drawn.settings,
    ...(hasSpares && { spareBatchMs: drawn.timeoutMs / 6 }),
    ...(seed >= firstSeedWithParts && { applyFlushChanges: simulation.random.fork('parts').pick([1, 8, 64]) }),
  }
  const config = { ...drawn, settings }
  simulation.note('circumstances', JSON.stringify(config))
  const group = new Group(simulation, config, consensus)
  const clients = new Clients(group)
  const faults = new Faults(group)
  const administrator = new Administrator(group)
  const copies = new Copies(group)
  const restarts = new Restarts(group)
  const { timeoutMs } = config
  const withinMs = recoveryTimeouts * timeoutMs

  group.revive()
  clients.start()
  faults.start()
  administrator.start()
  copies.start()
  restarts.start()
  await simulation.run({ untilMs: faultyTimeouts * timeoutMs })

  faults.stop()
  administrator.stop()
  copies.stop()
  restarts.stop()
  await simulation.runUntil(() => restarts.idle, { withinMs })
  await checkBrokenLinks(group)
  const isThinLinkTried = await joinOverThinLink(group)
  clients.stop()
  await simulation.runUntil(() => clients.idle && group.isCaughtUp, { withinMs })
  clients.runFinalOperations()
  await simulation.runUntil(() => clients.idle && group.isCaughtUp, { withinMs })

  const { operations } = clients
  checkLinearizable(operations)
  group.checkSpaces()
  await restoreAfterStop(group)
  const takeover = await checkSlowTakeover(seed, config, consensus, print)
  return {
    replicas: group.members.length,
    virtualMs: simulation.nowMs,
    operations: operations.length,
    uncertain: clients.uncertain,
    terms: group.invariants.terms,
    faults: new Map([
      ...faults.counts,
      ...copies.counts,
      ...restarts.counts,
      ...(isThinLinkTried ? [['thinLink', 1] as const] : []),
      ...(takeover?.situations ?? []).map((name) => [name, 1] as const),
    ]),
    events: group.events,
    traceHash: simulation.trace.hash + (takeover?.traceHash ?? ''),
  }
}

/** @throws Error with the operations around the first one whose reply is impossible. */
function checkLinearizable(operations: readonly ObservedOperation<Call, string>[]): void {
  for (const [key, ofKey] of byObject(withoutUnseen(operations), (call) => call.key)) {
    const { outcome, order } = linearize(register, ofKey)
    if (outcome === 'linearizable') continue
    const placed = new Set(order)
    const left = ofKey.filter((operation) => !placed.has(operation))
    const lines = [...order.slice(-5), ...left.slice(0, 5)].map(
      (operation) => `  ${placed.has(operation) ? 'in order' : 'not placed'} ${JSON.stringify(operation)}`,
    )
    throw new Error(`Whether the operations of ${key} are linearizable: ${outcome}:\n${lines.join('\n')}`)
  }
}
