import type { CallContext } from '@verdict/participant'
import { type Reason, reasonCodes, type TransactionId } from '@verdict/protocol'
import type { SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { type Bank, countedCall } from '../bank.ts'
import { InvariantError } from '../invariant-error.ts'
import {
  type CallTree,
  callsOf,
  hasCycle,
  maxPauseMs,
  mayCross,
  type PlannedCall,
  refusalCode,
  topCalls,
} from './call-tree.ts'
import { runRow, tallyRow } from './rows.ts'

/** One execution of an operation or a callback. Each copy of a call is a run of its own. */
export interface Run {
  /** Unique in a history. */
  readonly number: number
  readonly tree: CallTree
  readonly key: string
  /** The calls that it makes. */
  readonly calls: readonly PlannedCall[]
  /** The run that has made its call. Undefined for a transaction callback. */
  readonly madeBy: number | undefined
  readonly world: SimulatedWorld
  /** The runs whose values it has received, by the keys of its calls. */
  readonly received: Map<string, Run>
  /** The keys of its calls whose refusal it has allowed, and after which it has continued. */
  readonly refused: Set<string>
  /** The value of the tally row after its write. */
  tally?: number
  hasEnded: boolean
}

/** The result that an owner got. */
export type TreeResult =
  | { readonly outcome: 'committed'; readonly path: string }
  | { readonly outcome: 'aborted'; readonly id: TransactionId; readonly reason: Reason; readonly afterMs: number }
  | { readonly outcome: 'in doubt' }

/** What became of one tree. */
export interface TreeRecord {
  readonly tree: CallTree
  readonly callback: Run
  /** Undefined while it runs, or if its owner has died. */
  result?: TreeResult
  /** Whether an operation has caught the error of a call. */
  hasCaught: boolean
}

/**
 * How long the locks of an aborted tree may stay if no fault is in the way: an operation may have to end its pause
 * first.
 */
export const releasedWithinMs = maxPauseMs + 200

/**
 * Records every run of an operation, and compares the runs with the results of the owners and the rows of the
 * databases.
 */
export class ChainChecker {
  readonly trees = new Map<CallTree, TreeRecord>()
  /** Set this before the first tree begins. */
  banks: readonly Bank[] = []
  readonly #simulation: Simulation
  readonly #promptWithinMs: number | undefined
  readonly #losesDelegations: boolean
  readonly #runs: Run[] = []
  readonly #plans = new Map<string, { readonly tree: CallTree; readonly call: PlannedCall }>()
  /** The run that each call was made for. */
  readonly #makers = new Map<string, number>()
  /** The runs whose `afterCommit` callback has not been called, with the ids of their transactions. */
  readonly #awaitingCommit = new Map<Run, string>()
  readonly #givenUp = new Set<Run>()
  /** The first failure that was found inside an operation, where an error would only become a refusal. */
  #failure: InvariantError | undefined

  /**
   * @param promptWithinMs given if no fault of the history may abort a tree. Then a tree must also abort within this
   *   time, unless it waits for locks.
   */
  constructor(simulation: Simulation, promptWithinMs: number | undefined, losesDelegations: boolean) {
    this.#losesDelegations = losesDelegations
    this.#simulation = simulation
    this.#promptWithinMs = promptWithinMs
  }

  /** Runs after each step. Throws the first failure. */
  step(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  beginTree(tree: CallTree, world: SimulatedWorld): Run {
    const callback = this.#addRun(tree, { key: tree.key, calls: topCalls(tree) }, undefined, world)
    callback.hasEnded = true // `isDone` of its owner shows whether it hangs
    this.trees.set(tree, { tree, callback, hasCaught: false })
    for (const call of callsOf(tree)) this.#plans.set(call.key, { tree, call })
    this.#simulation.note(world.name, `begins ${describeTree(tree)}`)
    return callback
  }

  planOf(key: string): PlannedCall {
    return this.#find(key).call
  }

  hasRun(key: string): boolean {
    return this.#makers.has(key)
  }

  /**
   * An operation begins. All copies of a call must come from the same copy of its caller, also in a tree that aborts
   * (rule C2).
   */
  begin(call: PlannedCall, madeBy: number, world: SimulatedWorld): Run {
    const { key } = call
    if (call.isHttp && this.hasRun(key)) this.#fail(`the HTTP request ${key} runs a second time (rule H11)`)
    const first = this.#makers.get(key) ?? madeBy
    if (first !== madeBy) this.#fail(`${key} was called for two copies of its caller, the runs ${first} and ${madeBy}`)
    this.#makers.set(key, first)
    const run = this.#addRun(this.#find(key).tree, call, madeBy, world)
    this.#simulation.note(world.name, `run ${run.number} of ${key}, for run ${madeBy}`)
    return run
  }

  checkOrigin({ tree, key }: Run, service: string, { caller, owner, metadata }: CallContext): void {
    const { to, from } = this.planOf(key)
    const found = JSON.stringify({ service, caller, owner, metadata })
    const expected = JSON.stringify({ service: to, caller: from, owner: tree.owner, metadata: { tree: tree.key } })
    if (found !== expected) this.#fail(`${key} runs with ${found}, expected ${expected}`)
  }

  /** A call has returned. Its value must be that of this call, made for this copy of the caller. */
  received(caller: Run, { key }: PlannedCall, value: number): void {
    const run = this.#runs[value]
    if (run?.key === key && run.madeBy === caller.number) caller.received.set(key, run)
    else this.#fail(`run ${caller.number} called ${key}, and got the value of ${run?.key} for run ${run?.madeBy}`)
  }

  /**
   * Returns the `afterCommit` callback of a run that has written. It may be called only once, and only if that write
   * has committed.
   */
  newAfterCommit(run: Run, id: string): () => void {
    this.#awaitingCommit.set(run, id)
    return () => {
      if (!this.#awaitingCommit.delete(run)) this.#fail(`the afterCommit callback of run ${run.number} is called twice`)
      if (!this.#isStored(run)) this.#fail(`the afterCommit callback of run ${run.number} is called without its commit`)
    }
  }

  /** An instance has reported that it gives up callbacks, as it must if the journal row has been deleted. */
  gaveUp({ name }: Bank, id: TransactionId | undefined): void {
    for (const [run, ofRun] of this.#awaitingCommit)
      if (ofRun === id && run.world.name.startsWith(name)) this.#givenUp.add(run)
  }

  caught({ tree, madeBy }: Run): void {
    if (madeBy !== undefined) this.#recordOf(tree).hasCaught = true
  }

  endTree(tree: CallTree, result: TreeResult): void {
    this.#recordOf(tree).result = result
    const how = result.outcome === 'aborted' ? `aborted: ${JSON.stringify(result.reason)}` : result.outcome
    this.#simulation.note(tree.key, how)
    if (this.#promptWithinMs === undefined || result.outcome === 'committed') return
    if (result.outcome === 'in doubt' || !possibleReasons(tree).includes(result.reason.code)) {
      this.#fail(`no fault explains that ${describeTree(tree)} is ${how}`)
      return
    }
    if (callsOf(tree).some(({ usesSharedRow }) => usesSharedRow)) return
    if (result.afterMs > this.#promptWithinMs) this.#fail(`${tree.key} needed ${result.afterMs} ms to be ${how}`)
    // If the first delegation of a branch is lost, the owner does not know the branch, which then ends with the budget
    // (rule R7).
    if (this.#losesDelegations) return
    this.#simulation.plan(releasedWithinMs, () => {
      for (const { name, database } of this.banks)
        if (database.locks().some(({ key }) => key.endsWith(tallyRow(tree.key))))
          this.#fail(`${name} still has a lock of ${tree.key}, ${releasedWithinMs} ms after its abort`)
    })
  }

  /**
   * The operations that are still running in a process that is alive, and the `afterCommit` callbacks that such a
   * process has yet to call.
   */
  leftovers(): string[] {
    const running = this.#runs.filter((run) => !run.hasEnded && this.#isAlive(run))
    const committed = [...this.#awaitingCommit.keys()].filter(
      (run) => !this.#givenUp.has(run) && this.#isAlive(run) && this.#isStored(run),
    )
    return [
      ...running.map(({ number, key, world }) => `run ${number} of ${key} has not ended at ${world.name}`),
      ...committed.map(({ number, world }) => `${world.name} has not called the afterCommit callback of run ${number}`),
    ]
  }

  #isAlive({ world: { name, incarnation } }: Run): boolean {
    const process = this.#simulation.processes.get(name)
    return process?.running === true && process.incarnation === incarnation
  }

  #isStored({ number }: Run): boolean {
    return this.banks.some(({ database }) => database.value(runRow(number)) !== undefined)
  }

  /**
   * The databases must have the effects of exactly those runs whose values have reached the owner of a committed tree.
   */
  atRest(): void {
    const deferred = this.#deferredEffects()
    for (const { tree, callback, result } of this.trees.values()) {
      const runs = this.#runs.filter((run) => run.tree === tree && run !== callback)
      const effectsOf = ({ number }: Run): string[] => [
        ...this.banks.flatMap(({ name, database }) => {
          const times = database.value(runRow(number))
          return times === undefined ? [] : [`${times} write at ${name}`]
        }),
        ...(deferred.get(number) ?? []),
      ]
      const isKnown = result !== undefined && result.outcome !== 'in doubt'
      const isCommitted = isKnown ? result.outcome === 'committed' : runs.some((run) => effectsOf(run).length > 0)
      const accepted = isCommitted ? acceptedRuns(callback) : []
      for (const run of runs) {
        const found = effectsOf(run).join()
        const expected = accepted.includes(run) ? plannedEffects(this.planOf(run.key)).join() : ''
        if (found !== expected)
          throw new InvariantError(
            `run ${run.number} of ${run.key} has the effects [${found}], expected [${expected}]; its tree is ${isCommitted ? '' : 'not '}committed`,
          )
      }
      this.#checkTallies(tree, accepted)
    }
  }

  /**
   * All calls of a tree to one service run in one branch, one after another, so each sees the writes of those before it
   * (rule C4).
   */
  #checkTallies(tree: CallTree, accepted: readonly Run[]): void {
    for (const { name, database } of this.banks) {
      const seen = accepted.flatMap(({ key, tally }) => (this.planOf(key).to === name ? (tally ?? []) : []))
      const stored = database.value(tallyRow(tree.key)) ?? 0
      if (stored !== seen.length || seen.toSorted((a, b) => a - b).some((tally, index) => tally !== index + 1))
        throw new InvariantError(
          `the calls of ${tree.key} saw the tallies [${seen.join()}] at ${name}, which has ${stored}`,
        )
    }
  }

  /** The effects of deferred calls, by the run that has deferred them. */
  #deferredEffects(): Map<number, string[]> {
    const effects = new Map<number, string[]>()
    for (const { name, database } of this.banks)
      for (const [key, times] of database.values())
        for (const { n } of countedCall(key))
          effects.set(n, [...(effects.get(n) ?? []), `${times} deferred call at ${name}`])
    return effects
  }

  #addRun(
    tree: CallTree,
    { key, calls }: Pick<Run, 'key' | 'calls'>,
    madeBy: number | undefined,
    world: SimulatedWorld,
  ): Run {
    const run: Run = {
      number: this.#runs.length,
      tree,
      key,
      calls,
      madeBy,
      world,
      received: new Map(),
      refused: new Set(),
      hasEnded: false,
    }
    this.#runs.push(run)
    return run
  }

  #find(key: string): { readonly tree: CallTree; readonly call: PlannedCall } {
    const plan = this.#plans.get(key)
    if (plan === undefined) throw this.#fail(`${key} was called, and is in no tree`)
    return plan
  }

  #recordOf(tree: CallTree): TreeRecord {
    return this.trees.get(tree) as TreeRecord
  }

  #fail(message: string): InvariantError {
    this.#failure ??= new InvariantError(message)
    return this.#failure
  }
}

/**
 * The runs that make up a committed tree. Every call of it must have returned a value, even if its caller ignores
 * errors (rules C4, C6). The exception is an allowed refusal, after which nothing of that call may stay (rule C8).
 */
function acceptedRuns(caller: Run): Run[] {
  return caller.calls.flatMap((call) => {
    if (caller.refused.has(call.key)) return []
    const run = caller.received.get(call.key)
    if (run === undefined)
      throw new InvariantError(`${caller.tree.key} is committed, but its call ${call.key} has returned no value`)
    return [run, ...acceptedRuns(run)]
  })
}

function plannedEffects({ writes, to, defersTo }: PlannedCall): string[] {
  return [
    ...(writes ? [`1 write at ${to}`] : []),
    ...(defersTo === undefined ? [] : [`1 deferred call at ${defersTo}`]),
  ]
}

/** The reasons for which a tree may abort without a fault. A valid tree that meets no lock conflict has none. */
function possibleReasons(tree: CallTree): string[] {
  const calls = callsOf(tree)
  const isSurvived = (call: PlannedCall): boolean =>
    call.isAllowed && call.calls.length === 0 && call.to !== tree.own?.to
  const aborting = calls.filter((call) => call.refuses && !isSurvived(call))
  return [
    ...(hasCycle(tree) || mayCross(tree) ? [reasonCodes.nestedCall] : []),
    ...(aborting.length > 0 ? [refusalCode] : []),
    ...(aborting.some(({ isHttp }) => isHttp) ? [reasonCodes.operationFailed, 'http-402'] : []),
    ...(calls.some(({ usesSharedRow }) => usesSharedRow) ? [reasonCodes.lockTimeout, reasonCodes.deadlock] : []),
  ]
}

/** A tree in one line: `,` separates calls in sequence, and `|` parallel calls. */
function describeTree(tree: CallTree): string {
  const describeCalls = ({ calls, isParallel }: PlannedCall | CallTree): string =>
    calls.length === 0 ? '' : `(${calls.map(describeCall).join(isParallel ? ' | ' : ', ')})`
  const describeCall = (call: PlannedCall): string =>
    `${call.isLocal ? 'local ' : ''}${call.isHttp ? 'http ' : ''}${call.isAwaited ? '' : 'unawaited '}${call.isAllowed ? 'allowed ' : ''}${call.refuses ? 'refusing ' : ''}${call.to}${describeCalls(call)}`
  return `${tree.key}: ${tree.own === undefined ? '' : `own ${describeCall(tree.own)}, then `}${describeCalls(tree)}`
}
