import type { ParticipantEvent } from '@verdict/participant'
import { groupOf, type TransactionId } from '@verdict/protocol'
import type { LockWaitReport, Victim } from '@verdict/protocol/internal'
import type { DepartingMessage } from '@verdict/runtime/simulated'
import type { Bank } from '../bank.ts'
import { InvariantError } from '../invariant-error.ts'
import { readMessage } from '../read-message.ts'
import { replayerName } from '../replayer.ts'
import type { System } from '../system.ts'
import type { DeadlockWorkload } from './deadlock-workload.ts'

/** Without faults, no cycle lasts longer. The shortest lock timeout is 1,125 ms. */
const brokenWithinMs = 600

/** A victim's cycle may have ended this long before the leader's choice, because reports take time to arrive. */
const maxReportAgeMs = 30

/** The error of the leader's estimate of a transaction's age, which is the time that messages and reads take. */
const ageToleranceMs = 15

/** After the last wait, each instance reports once more. Its pause between two reads is up to 250 ms. */
export const silentAfterMs = 300

/** The states that histories of deadlocks count. */
export const deadlockStates = [
  'victim in a cycle of 2',
  'victim in a cycle of 3',
  'victim in a cycle of 4',
  'victim in a cycle across groups',
  'victim in a cycle with a prepared holder',
  'victim that is interactive',
  'victim that is one-shot',
  'victim that was chosen before',
  'victim in a history with faults',
  'victim of a later leader',
  'victim rolled back',
  'holder named by its session',
  'session with a second owner',
  'cycle suspected that does not exist',
  'wait for a slow holder',
  'lock timeout outside a cycle',
  'committed after a deadlock',
] as const

/**
 * Compares what the deadlock detector does with the true wait-for graph of the databases, and counts the states that
 * were reached.
 */
export class DeadlockChecker {
  readonly reached = new Map<string, number>()
  readonly #system: System
  readonly #workload: DeadlockWorkload
  readonly #isFaultless: boolean
  /** Each cycle that has existed, by `nameOf`, with the times of its latest occurrence. */
  readonly #cycles = new Map<string, { readonly sinceMs: number; untilMs: number }>()
  #current: readonly string[] = []
  #lastWaitMs = Number.NEGATIVE_INFINITY
  #isWaiting = false
  /** The branches that have voted since they were opened, by instance and id. */
  readonly #voted = new Set<string>()
  readonly #chosen = new Set<TransactionId>()
  readonly #owners = new Map<string, TransactionId>()
  /** The replicas that have become leader after the first transaction began. */
  readonly #laterLeaders = new Set<string>()
  /** The first failure that was found inside a role's callback, where the role would catch it. */
  #failure: string | undefined

  /** @param isFaultless whether the history has no faults. Only then are the detector's choices and times checked. */
  constructor(system: System, workload: DeadlockWorkload, isFaultless: boolean) {
    this.#system = system
    this.#workload = workload
    this.#isFaultless = isFaultless
    system.simulation.network.observe((message) => this.#departed(message))
    system.onEvent((replica, { kind }) => {
      if (kind === 'leading' && workload.runs.size > 0) this.#laterLeaders.add(replica)
    })
    for (const bank of system.banks) bank.onEvent(({ name }, event) => this.#observe(name, event))
  }

  /** Runs after each step. */
  step(): void {
    if (this.#failure !== undefined) throw new InvariantError(this.#failure)
    const { nowMs } = this.#system.simulation
    const waits = this.#system.banks.flatMap(({ database }) => database.waits())
    if (this.#isWaiting) this.#lastWaitMs = nowMs
    this.#isWaiting = waits.length > 0
    for (const name of this.#current) {
      const cycle = this.#cycles.get(name)
      if (cycle === undefined) continue
      cycle.untilMs = nowMs
      if (this.#isFaultless && nowMs - cycle.sinceMs > brokenWithinMs)
        throw new InvariantError(`the cycle ${name} was not broken within ${brokenWithinMs} ms`)
    }
    const current = cyclesIn(waits)
    for (const name of current)
      if (!this.#current.includes(name)) this.#cycles.set(name, { sinceMs: nowMs, untilMs: nowMs })
    this.#current = current
  }

  /** Each plan has taken effect once at all its services, or nowhere if its client has not seen a commit. */
  atRest(): void {
    const effects = this.#system.banks.flatMap(({ name: service, database }) =>
      database.effects().flatMap(({ name: { id }, writes }) => (writes.size > 0 ? [{ service, id }] : [])),
    )
    for (const run of this.#workload.runs.values()) {
      const own = effects.filter(({ id }) => this.#workload.runOf(id) === run)
      const expected = run.plan.steps.flatMap(({ service, isShared }) => (isShared ? [] : [service]))
      const isWhole = own.map(({ service }) => service).join() === expected.toSorted(this.#byBank).join()
      if (new Set(own.map(({ id }) => id)).size > 1 || !(isWhole || (own.length === 0 && run.result !== 'committed')))
        throw new InvariantError(
          `a ${run.result} transaction of ${expected.join()} has the effects ${JSON.stringify(own)}`,
        )
      if (this.#isFaultless && (run.result !== 'committed' || run.aborts.length > 0))
        throw new InvariantError(`a transaction with retries did not commit: ${run.aborts[0]?.message ?? run.result}`)
      const wasChosen = [...this.#chosen].some((id) => this.#workload.runOf(id) === run)
      this.#count('committed after a deadlock', wasChosen && run.result === 'committed')
      this.#count(
        'wait for a slow holder',
        this.#isFaultless && run.plan.steps.some(({ afterMs = 0 }) => afterMs > brokenWithinMs),
      )
    }
  }

  readonly #byBank = (one: string, other: string): number => {
    const names = this.#system.banks.map(({ name }) => name)
    return names.indexOf(one) - names.indexOf(other)
  }

  #departed(departing: DepartingMessage): void {
    const message = departing.from === replayerName ? undefined : readMessage(departing)
    if (message?.type === 'victim') this.#checkVictim(departing.from, message)
    else if (message?.type === 'lockWaits') this.#countReport(message)
    else if (message?.type !== 'announce' || message.waits === undefined) return
    else if (this.#isFaultless && message.waits.sessions === undefined)
      this.#count('cycle suspected that does not exist', !this.#hasRecentCycle(() => true))
    const silentMs = this.#isWaiting ? 0 : this.#system.simulation.nowMs - this.#lastWaitMs
    if (this.#isFaultless && silentMs > silentAfterMs)
      this.#failure ??= `${departing.from} sent ${message.type} although no branch has waited for ${silentMs} ms`
  }

  #checkVictim(leader: string, { id, cycle }: Victim): void {
    const ids = cycle.map((wait) => wait.id)
    const prepared = this.#system.banks.flatMap(({ database }) => database.prepared().map(({ name }) => name.id))
    const run = this.#workload.runOf(id)
    if (ids.length <= 4) this.#count(`victim in a cycle of ${ids.length}`)
    this.#count('victim in a cycle across groups', new Set(ids.map(groupOf)).size > 1)
    this.#count(
      'victim in a cycle with a prepared holder',
      prepared.some((one) => ids.includes(one)),
    )
    this.#count(run?.plan.isOneShot ? 'victim that is one-shot' : 'victim that is interactive')
    this.#count('victim that was chosen before', this.#chosen.has(id))
    this.#count('victim in a history with faults', !this.#isFaultless)
    this.#count('victim of a later leader', this.#laterLeaders.has(leader))
    this.#chosen.add(id)
    if (!this.#isFaultless) return
    if (!this.#hasRecentCycle((name) => name === nameOf(ids)))
      this.#failure ??= `${leader} chose ${id} as the victim of the cycle ${nameOf(ids)}, which does not exist`
    const begunAtMs = (one: TransactionId): number => this.#workload.runOf(one)?.begunAtMs ?? 0
    const younger = ids.find((one) => begunAtMs(one) > begunAtMs(id) + ageToleranceMs)
    if (younger !== undefined) this.#failure ??= `${leader} chose ${id} as a victim, although ${younger} is younger`
  }

  #hasRecentCycle(matches: (name: string) => boolean): boolean {
    const sinceMs = this.#system.simulation.nowMs - maxReportAgeMs
    const isRecent = (name: string, untilMs: number): boolean => untilMs >= sinceMs || this.#current.includes(name)
    return [...this.#cycles].some(([name, { untilMs }]) => isRecent(name, untilMs) && matches(name))
  }

  #countReport({ waits = [], owners = [] }: LockWaitReport): void {
    this.#count(
      'holder named by its session',
      waits.some(({ blockers }) => blockers.some((one) => 'session' in one)),
    )
    for (const { session, id } of owners) {
      this.#count('session with a second owner', (this.#owners.get(session) ?? id) !== id)
      this.#owners.set(session, id)
    }
  }

  #observe(instance: string, event: ParticipantEvent): void {
    if (event.kind === 'opened') this.#voted.delete(`${instance} ${event.id}`)
    if (event.kind === 'prepared' || event.kind === 'read-only') this.#voted.add(`${instance} ${event.id}`)
    if (event.kind !== 'refused') return
    const { id, reason } = event
    this.#count('lock timeout outside a cycle', this.#isFaultless && reason.code === 'lock-timeout')
    if (reason.code !== 'deadlock') return
    this.#count('victim rolled back')
    if (!this.#chosen.has(id))
      this.#failure ??= `${instance} rolled ${id} back as a victim, but no leader has chosen it`
    if (this.#voted.has(`${instance} ${id}`))
      this.#failure ??= `${instance} rolled the victim ${id} back after its vote`
  }

  #count(state: string, isReached = true): void {
    if (isReached) this.reached.set(state, (this.reached.get(state) ?? 0) + 1)
  }
}

/** The names of all simple cycles. Each is found once, from its lowest id. */
function cyclesIn(waits: ReturnType<Bank['database']['waits']>): readonly string[] {
  const names: string[] = []
  const extend = (first: TransactionId, path: readonly TransactionId[]): void => {
    for (const { waiter, holders } of waits) {
      if (waiter !== path.at(-1)) continue
      for (const next of holders) {
        if (next === first && path.length > 1) names.push(nameOf(path))
        else if (next > first && !path.includes(next)) extend(first, [...path, next])
      }
    }
  }
  for (const { waiter } of waits) extend(waiter, [waiter])
  return names
}

/** Names a cycle, whichever of its transactions comes first. */
function nameOf(cycle: readonly TransactionId[]): string {
  const at = cycle.findIndex((id) => cycle.every((other) => id <= other))
  return [...cycle.slice(at), ...cycle.slice(0, at)].join(' → ')
}
