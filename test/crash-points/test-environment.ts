import { setTimeout as sleep } from 'node:timers/promises'
import { type CallResult, decodePayload, type Payload } from '@verdict/protocol'
import { defaultBudgetMs, type Example, readState } from '../../packages/testing/src/crash-kit/example.ts'
import { type CallOutcome, stuckIn } from '../../packages/testing/src/crash-kit/observation.ts'
import type { OperationRun } from '../../packages/testing/src/crash-kit/operation-run.ts'
import { awaitPatiently } from '../../packages/testing/src/crash-kit/waiting.ts'
import { MemoryBus } from '../../packages/testing/src/memory-bus.ts'
import type { Plan } from './probe.ts'
import { type CallKind, ScriptedPeers } from './scripted-peers.ts'
import type { ScriptedTransaction } from './scripted-transaction.ts'
import { ServiceProcess } from './service-process.ts'

/** Rest of the transaction's budget for a call, if it does not matter. */
const plentyMs = 60_000
const pollMs = 2

/** Environment of the crash points: the bus, the scripted peers, and one process of the service after another. */
export class TestEnvironment implements AsyncDisposable {
  readonly budgetMs: number
  readonly #test: Example
  readonly #bus = new MemoryBus()
  readonly #peers: ScriptedPeers
  #processes: ServiceProcess[] = []

  constructor(test: Example, participant: string, owner: string | undefined) {
    this.#test = test
    this.budgetMs = test.budgetMs ?? defaultBudgetMs
    this.#peers = new ScriptedPeers(this.#bus, participant, test, owner)
  }

  /** Runs of the operation since the last reset, in all processes. */
  get runs(): readonly OperationRun[] {
    return this.#processes.flatMap(({ probe }) => probe.runs)
  }

  /** Whether every process has reached its planned moment. */
  get isReached(): boolean {
    return this.#processes.every(({ probe }) => probe.isReached)
  }

  /** The running process of the service. */
  get service(): ServiceProcess {
    const service = this.#processes.at(-1)
    if (service === undefined) throw new Error('Broken invariant: no process of the service is running.')
    return service
  }

  /** Resets the data, and starts the first process. */
  async begin(plan: Plan = {}): Promise<void> {
    await Promise.all(this.#processes.map((service) => service.stop()))
    this.#processes = []
    await awaitPatiently("The crash test's reset", async () => this.#test.reset())
    await this.#start(plan)
  }

  /** Ends the running process, and starts the next one on the same data. */
  async replace(how: 'crash' | 'stop'): Promise<void> {
    await this.service[how]()
    await this.#start()
  }

  transaction(isLone = false, callKind?: CallKind, refusing?: string): ScriptedTransaction {
    return this.#peers.begin(isLone, callKind, refusing)
  }

  /** A compensation comes from the service that has refused the call. */
  get isUndo(): boolean {
    return this.#test.refusal !== undefined
  }

  /** Waits until the running instance has run the deferred calls, or is held. Delays and retry pauses are skipped. */
  async runDeferredCalls(): Promise<'done' | 'held' | 'stuck'> {
    const runAll = async (): Promise<'done'> => {
      await this.service.runDeferredCalls()
      return 'done'
    }
    return await this.orHeld(async (signal) =>
      Promise.race([runAll(), sleep(this.budgetMs, 'stuck' as const, { signal }).catch(() => 'stuck' as const)]),
    )
  }

  state(): Promise<unknown> {
    return readState(this.#test)
  }

  /** Calls the operation. Waits for its reply, or until the instance is held. */
  async call(tx: ScriptedTransaction, leftMs: number = plentyMs): Promise<CallOutcome | 'held'> {
    tx.call(leftMs)
    const answer = await this.orHeld((signal) => tx.answer(this.budgetMs, signal))
    return answer === 'held' ? answer : this.called(answer)
  }

  /** Result of a call from its reply, or from the missing reply. */
  called(answer: CallResult | undefined): CallOutcome {
    if (answer === undefined) return stuckIn(this.runs)
    switch (answer.result.kind) {
      case 'value':
        return { kind: 'value', value: readValue(answer.result.value) }
      case 'refused':
        return answer.result
      case 'busy':
      case 'underway': // sent only to a client that queries all instances
      case 'free':
      case 'relay': // answered by the scripted transaction
        return { kind: 'refused', reason: { code: 'busy', message: 'The instance is busy.', retryable: true } }
    }
  }

  /** Waits for the result of `expect`, unless the instance is held before. */
  async orHeld<T>(expect: (signal: AbortSignal) => Promise<T>): Promise<T | 'held'> {
    const controller = new AbortController()
    const got = await Promise.race([this.service.probe.held, expect(controller.signal)])
    controller.abort()
    return got
  }

  /** Waits until no branch is open any more. */
  async waitUntilIdle(): Promise<void> {
    await awaitPatiently('A branch of the crash test', async () => {
      while (!this.service.isIdle) await sleep(pollMs)
    })
  }

  async #start(plan?: Plan): Promise<void> {
    this.#processes.push(await ServiceProcess.start(this.#test.define, this.#bus, plan))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#processes.map((service) => service.stop()))
    await this.#bus.close()
  }
}

export function readValue(value: Payload): unknown {
  return decodePayload(value, 'The value of the example')
}
