import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { LoneDecided, Outcome, Payload, ReadOnlyEnded, Reason, Vote } from '@verdict/protocol'
import {
  type CallOutcome,
  deferredOutcome,
  type Observation,
  wantedLock,
} from '../../packages/testing/src/crash-kit/observation.ts'
import { answeredOrBlocked, patienceMs, pollMs } from '../../packages/testing/src/crash-kit/waiting.ts'
import { type LonePoint, type Path, type ScriptedPoint, type TransactionPoint, trial } from './crash-point.ts'
import type { Plan } from './probe.ts'
import type { ScriptedTransaction } from './scripted-transaction.ts'
import { readValue, type TestEnvironment } from './test-environment.ts'

const shortMs = 50 // the budget of a call that runs out of it

interface Start {
  /** What `state` returns after the reset. */
  readonly before: unknown
  /** Whether this is the example without a crash. */
  readonly isTrial: boolean
}

/** Runs one transaction of the example step by step, and records what happens. */
class Script {
  readonly #environment: TestEnvironment
  readonly #start: Start
  readonly #tx: ScriptedTransaction
  readonly #early: unknown[] = []
  #called: CallOutcome | undefined
  #isReplaced = false

  constructor(environment: TestEnvironment, start: Start, tx: ScriptedTransaction = environment.transaction()) {
    this.#environment = environment
    this.#start = start
    this.#tx = tx
  }

  async transaction(point: Omit<TransactionPoint, 'hold'>): Promise<Observation> {
    const { path, ending, replaced, doubled } = point
    if (path === 'called') {
      if (doubled) this.#tx.call(patienceMs)
      if (!(await this.#call())) return this.#end('none')
      if (replaced?.after === 'answer') await this.#replace(replaced.how)
    }
    const vote = await this.#vote(path, doubled)
    if (path === 'one-shot' || vote.kind === 'refused') this.#called = calledBy(vote)
    const outcome = vote.kind === 'prepared' || vote.kind === 'read-only' ? ending : 'aborted'
    if (vote.kind === 'read-only') return this.#end(outcome)
    if (vote.kind === 'prepared') this.#early.push(await this.#environment.state())
    if (replaced?.after === 'vote') await this.#replace(replaced.how)
    await this.#deliverOutcome(outcome, vote, point)
    if (replaced?.after === 'acknowledgement') await this.#replace(replaced.how)
    return this.#end(outcome)
  }

  /** Commits in one phase: the request is repeated until the participant replies with the outcome (rule R9). */
  async lone({ path, endsReadOnly, replaced, doubled }: LonePoint): Promise<Observation> {
    if (path === 'called') {
      if (doubled) this.#tx.call(patienceMs)
      if (!(await this.#call())) return this.#end('none')
      if (replaced === 'answer') await this.#replace('crash')
      const ended = endsReadOnly ? await this.#endReadOnly() : 'written'
      if (ended !== 'written') return this.#end(ended === 'read-only' ? 'committed' : 'none')
    }
    const { answer } = await this.#decision(path, doubled)
    if (answer.kind === 'aborted') this.#called = { kind: 'refused', reason: answer.reason }
    else if (path === 'one-shot') this.#called = calledWith(answer.results)
    if (replaced === 'decision') await this.#replace('crash')
    return this.#end(answer.kind === 'aborted' ? 'aborted' : 'committed')
  }

  /**
   * Commits a transaction that defers the call, and runs the call. The next instance runs it after a crash, and it is
   * retried after a failure.
   */
  async deferred(isPassed: boolean): Promise<Observation> {
    const refusal = isPassed ? await this.#receive() : await this.#defer()
    if (refusal !== undefined) {
      this.#called = { kind: 'refused', reason: refusal }
      return this.#observation('aborted', await this.#environment.state())
    }
    // The instance may have crashed in the call before it reported that the transaction is committed.
    const first = this.#isReplaced ? 'held' : await this.#environment.runDeferredCalls()
    if (first === 'held') {
      if (!this.#isReplaced) await this.#replace('crash')
      await this.#introduceGroup()
    }
    // The second round retries the calls that failed.
    const last = first === 'stuck' ? first : await this.#environment.runDeferredCalls()
    this.#called = last === 'stuck' ? this.#environment.called(undefined) : deferredOutcome(this.#environment.runs)
    return this.#observation('committed', await this.#environment.state())
  }

  async #defer(): Promise<Reason | undefined> {
    const { answer } = await this.#decision('one-shot', false)
    return answer.kind === 'aborted' ? answer.reason : undefined
  }

  /** Another participant forwards the call, in a transaction in which both take part. */
  async #receive(): Promise<Reason | undefined> {
    this.#tx.call(patienceMs)
    const answer = await this.#tx.answer(patienceMs)
    if (answer?.result.kind === 'refused') return answer.result.reason
    const vote = await this.#vote('called')
    if (vote.kind === 'refused') return vote.reason
    await this.#deliverOutcome('committed', vote, { path: 'called' })
    return undefined
  }

  /** An instance runs only the calls of groups from which it has received a message. */
  async #introduceGroup(): Promise<void> {
    const other = this.#environment.transaction()
    other.outcome('called', 'aborted', undefined)
    if ((await other.acknowledgement(patienceMs)) === undefined) throw noReply('acknowledgement')
  }

  /** The client gives up between its call and its commit. */
  async released(): Promise<Observation> {
    if (await this.#call()) {
      this.#tx.release()
      await this.#environment.waitUntilIdle()
    }
    return this.#end('none')
  }

  /** Call and prepare arrive once more after the abort. */
  async late(): Promise<Observation> {
    if (!(await this.#call())) return this.#end('none')
    await this.#deliverOutcome('aborted', await this.#vote('called'), { path: 'called' })
    this.#tx.call(patienceMs)
    await this.#tx.answer(patienceMs)
    await this.#vote('called')
    return this.#end('aborted')
  }

  async overtaken(): Promise<Observation> {
    this.#tx.outcome('called', 'aborted', undefined)
    await this.#acknowledged('called', 'aborted', undefined)
    this.#tx.call(patienceMs)
    await this.#tx.answer(patienceMs)
    return this.#end('aborted')
  }

  /** The branch ends while the operation waits for its first statement, and the operation continues after that. */
  async outOfTime(): Promise<Observation> {
    const { probe } = this.#environment.service
    const called = await this.#environment.call(this.#tx, shortMs)
    this.#called =
      called === 'held' ? this.#environment.called(await this.#tx.answer(this.#environment.budgetMs)) : called
    await this.#environment.waitUntilIdle()
    probe.release()
    const endsAtMs = performance.now() + this.#environment.budgetMs
    while (this.#environment.runs.some(({ end }) => end === undefined) && performance.now() < endsAtMs)
      await sleep(pollMs)
    return this.#end('none')
  }

  /** Another transaction of the same call begins before this one commits. */
  async atOnce(): Promise<Observation> {
    if (!(await this.#call())) return this.#end('none')
    const other = this.#environment.transaction()
    other.call(patienceMs)
    const answered = other.answer(patienceMs)
    await answeredOrBlocked(this.#environment.service.probe.runs, answered)
    const isFirst = await this.#commit()
    const called = this.#environment.called(await answered)
    const isSecond = called.kind === 'value' && (await new Script(this.#environment, this.#start, other).#commit())
    const state = await this.#environment.state()
    const seen = this.#observation(isFirst || isSecond ? 'committed' : 'aborted', state)
    return { ...seen, again: isFirst && isSecond ? { called, state } : undefined, isLocked: false }
  }

  /** Makes the call, and records the state before the outcome. False if there was no value. */
  async #call(): Promise<boolean> {
    const called = await this.#environment.call(this.#tx)
    if (called === 'held') {
      await this.#replace('crash')
      return false
    }
    this.#called = called
    if (called.kind === 'stuck') await this.#replace('crash')
    if (called.kind === 'refused') await this.#environment.waitUntilIdle()
    if (called.kind !== 'value') return false
    this.#early.push(await this.#environment.state())
    return true
  }

  /**
   * Requests that the branch ends if it has only read. The client commits nothing if the instance crashes meanwhile
   * (rule R9).
   */
  async #endReadOnly(): Promise<ReadOnlyEnded['answer']['kind']> {
    this.#tx.endReadOnly()
    const reply = await this.#environment.orHeld((signal) => this.#tx.endReadOnlyReply(patienceMs, signal))
    if (reply === undefined) throw noReply('answer')
    if (reply !== 'held') return reply.answer.kind
    await this.#replace('crash')
    return 'refused'
  }

  async #replace(how: 'crash' | 'stop'): Promise<void> {
    await this.#environment.replace(how)
    this.#isReplaced = true
  }

  /** Requests the vote until there is one. If the instance crashes meanwhile, another one votes. */
  async #vote(path: Path, doubled = false): Promise<Vote> {
    const endsAtMs = performance.now() + patienceMs
    while (performance.now() < endsAtMs) {
      const to = path === 'called' && !this.#isReplaced ? this.#environment.service.instance : undefined
      this.#tx.prepare(path, to)
      if (doubled) this.#tx.prepare(path, to)
      const reply = await this.#environment.orHeld((signal) => this.#tx.vote(patienceMs, signal))
      if (reply === 'held') await this.#replace('crash')
      else if (reply !== undefined && !isUnderway(reply.vote)) return reply.vote
      else await sleep(pollMs)
    }
    throw noReply('vote')
  }

  /** Requests the decision until there is one. If the instance crashes meanwhile, another one decides. */
  async #decision(path: Path, doubled = false): Promise<LoneDecided & { readonly answer: LoneOutcome }> {
    const endsAtMs = performance.now() + patienceMs
    for (let again = false; performance.now() < endsAtMs; again = true) {
      const to = path === 'called' && !this.#isReplaced ? this.#environment.service.instance : undefined
      this.#tx.commitOnePhase(path, again, to)
      if (doubled) this.#tx.commitOnePhase(path, true, to)
      const reply = await this.#environment.orHeld((signal) => this.#tx.decision(patienceMs, signal))
      if (reply === 'held') await this.#replace('crash')
      else if (reply !== undefined && isOutcome(reply)) return reply
      else await sleep(pollMs)
    }
    throw noReply('decision')
  }

  /** Sends the outcome, or waits for an inquiry, until it is acknowledged. */
  async #deliverOutcome(
    outcome: Outcome,
    vote: Vote,
    { path, inquires, doubled }: Pick<TransactionPoint, 'path' | 'inquires' | 'doubled'>,
  ): Promise<void> {
    const token = vote.kind === 'prepared' ? vote.token : undefined
    if (inquires) {
      const { instance } = this.#environment.service
      const found = await this.#tx.inquiry(instance, patienceMs)
      if (found === undefined) throw noReply('inquiry')
      this.#tx.answerInquiry(path, outcome, instance, found)
    } else this.#tx.outcome(path, outcome, token)
    if (doubled) this.#tx.outcome(path, outcome, token)
    await this.#acknowledged(path, outcome, token)
  }

  async #acknowledged(
    path: Path,
    outcome: Outcome,
    token: Parameters<ScriptedTransaction['outcome']>[2],
  ): Promise<void> {
    const reply = await this.#environment.orHeld((signal) => this.#tx.acknowledgement(patienceMs, signal))
    if (reply === undefined) throw noReply('acknowledgement')
    if (reply !== 'held') return
    await this.#replace('crash')
    this.#tx.outcome(path, outcome, token)
    await this.#acknowledged(path, outcome, token)
  }

  async #commit(): Promise<boolean> {
    const vote = await this.#vote('called')
    if (vote.kind === 'prepared') await this.#deliverOutcome('committed', vote, { path: 'called' })
    return vote.kind === 'prepared' || vote.kind === 'read-only'
  }

  /** Records the final state. If the data is as before and no lock is held, it runs the example once more. */
  async #end(outcome: Outcome | 'none'): Promise<Observation> {
    const state = await this.#environment.state()
    const seen = this.#observation(outcome, state)
    if (this.#called?.kind === 'stuck') return seen
    const next = new Script(this.#environment, this.#start)
    const called = await this.#environment.call(next.#tx)
    if (called === 'held') return seen
    const isLocked = wantedLock(called)
    const { before, isTrial } = this.#start
    const isBack = outcome !== 'committed' && isDeepStrictEqual(state, before)
    const comparable = !isLocked && (isTrial || isBack)
    if (called.kind !== 'value') await this.#environment.waitUntilIdle()
    else if (comparable) await next.#commit()
    else next.#tx.release()
    const again = comparable ? { called, state: await this.#environment.state() } : undefined
    return { ...seen, again, isLocked }
  }

  #observation(outcome: Outcome | 'none', state: unknown): Observation {
    const { runs, isReached } = this.#environment
    return {
      before: this.#start.before,
      runs,
      isReached,
      early: this.#early,
      outcome,
      state,
      called: this.#called,
      again: undefined,
      isLocked: false,
    }
  }
}

function isUnderway(vote: Vote): boolean {
  return vote.kind === 'busy' && vote.found === 'underway'
}

/** Result of a one-shot's operation from its vote. Undefined if it was lost with the instance that ran it. */
function calledBy(vote: Vote): CallOutcome | undefined {
  if (vote.kind === 'refused') return { kind: 'refused', reason: vote.reason }
  if (vote.kind === 'busy') return undefined
  return calledWith(vote.results)
}

function calledWith(results: readonly Payload[] | undefined): CallOutcome | undefined {
  const [result] = results ?? []
  return result && { kind: 'value', value: readValue(result) }
}

type LoneOutcome = Extract<LoneDecided['answer'], { kind: 'committed' | 'aborted' | 'read-only' }>

function isOutcome(decided: LoneDecided): decided is LoneDecided & { readonly answer: LoneOutcome } {
  const { kind } = decided.answer
  return kind === 'committed' || kind === 'aborted' || kind === 'read-only'
}

function noReply(messageName: string): Error {
  return new Error(
    `The crash test cannot continue, because the participant sent no ${messageName} within ${patienceMs} ms. Check that its database is running.`,
  )
}

/** Runs one crash point on fresh data. */
export async function runPoint(environment: TestEnvironment, point: ScriptedPoint): Promise<Observation> {
  await environment.begin(planOf(point))
  const start = { before: await environment.state(), isTrial: point === trial }
  const isPassed = point.kind === 'deferred' && (point.isPassed === true || environment.isUndo)
  const isDeferred = point.kind === 'deferred' && !isPassed
  const callKind = isPassed ? 'passed call' : isDeferred ? 'deferred call' : 'call'
  const tx = environment.transaction(isDeferred || point.kind === 'lone', callKind, point.refusing)
  const script = new Script(environment, start, tx)
  switch (point.kind) {
    case 'transaction':
      return script.transaction(point)
    case 'lone':
      return script.lone(point)
    case 'deferred':
      return script.deferred(isPassed)
    case 'released':
      return script.released()
    case 'late':
      return script.late()
    case 'overtaken':
      return script.overtaken()
    case 'out-of-time':
      return script.outOfTime()
    case 'at-once':
      return script.atOnce()
  }
}

function planOf(point: ScriptedPoint): Plan {
  if (point.fail !== undefined) return { fail: point.fail }
  if (point.kind === 'out-of-time') return { hold: 'statement 1' }
  return 'hold' in point && point.hold !== undefined ? { hold: point.hold } : {}
}
