import type { SeededRandom } from '@verdict/runtime/simulated'
import type { ObservedOperation } from '../../../testing/src/linearizability.ts'
import { NotLeaderError, OverloadedError, ProposalUncertainError } from '../../src/replica/errors.ts'
import type { RunningReplica } from '../../src/replica/replica.ts'
import type { Group, Member } from './group.ts'
import { check } from './invariants.ts'
import { type Call, stateAfter } from './register.ts'
import { encodeCommand, registerValue } from './register-machine.ts'

const keys = ['a', 'b', 'c', 'd']
/** Refusals after which a client gives up an operation. */
const maxAttempts = 8
/** Upper limit for a request, and for its reply. */
const maxTravelMs = 2

/** An operation in progress. */
interface RecordedOperation extends ObservedOperation<Call, string> {
  output: string | undefined
  returnedAt: number
  /** The operation certainly had no effect. */
  refused: boolean
}

type Outcome = 'answered' | 'refused' | 'uncertain' | 'silent'

/** Clients that read and change registers at the leader, and record the replies. */
export class Clients {
  readonly #group: Group
  readonly #random: SeededRandom
  readonly #recorded: RecordedOperation[] = []
  #moment = 0
  #busy = 0
  #stopped = false
  #commands = 0

  constructor(group: Group) {
    this.#group = group
    this.#random = group.simulation.random.fork('clients')
  }

  /** All operations that may have had an effect. */
  get operations(): readonly ObservedOperation<Call, string>[] {
    return this.#recorded.filter(({ refused }) => !refused)
  }

  /** Number of operations whose result no client knows. */
  get uncertain(): number {
    return this.operations.filter(({ output }) => output === undefined).length
  }

  /** Whether no client waits for a reply. */
  get idle(): boolean {
    return this.#busy === 0
  }

  start(): void {
    for (let client = 0; client < this.#group.config.clients; client++) void this.#live()
  }

  /** Lets clients begin no new operations. */
  stop(): void {
    this.#stopped = true
  }

  /** Changes and reads each register once more, until that succeeds. */
  runFinalOperations(): void {
    for (const key of keys) void this.#runFinalOperationsOn(key)
  }

  async #live(): Promise<void> {
    const { maxPauseMs } = this.#group.config
    let at: Member | undefined
    this.#busy++
    while (!this.#stopped) {
      await this.#pause(this.#random.between(0, maxPauseMs))
      at = await this.#perform(this.#drawCall(), at)
    }
    this.#busy--
  }

  async #runFinalOperationsOn(key: string): Promise<void> {
    this.#busy++
    await this.#retryUntilDone({ kind: 'append', key, value: 'end' })
    await this.#retryUntilDone({ kind: 'read', key })
    this.#busy--
  }

  async #retryUntilDone(call: Call): Promise<void> {
    const isDone = ({ input, output }: RecordedOperation): boolean => input === call && output !== undefined
    while (!this.#recorded.some(isDone)) {
      await this.#perform(call, undefined)
      await this.#pause(this.#random.between(1, 10))
    }
  }

  /** Tries one replica after the other. An operation that may have had an effect is not repeated. */
  async #perform(call: Call, firstAt: Member | undefined): Promise<Member | undefined> {
    const recorded: RecordedOperation = {
      input: call,
      output: undefined,
      calledAt: ++this.#moment,
      returnedAt: Number.POSITIVE_INFINITY,
      refused: false,
    }
    this.#recorded.push(recorded)
    let at = firstAt
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      at = at?.process.running === true ? at : this.#anyReplica()
      const outcome = at === undefined ? 'refused' : await this.#request(at, recorded)
      if (outcome === 'answered') return at
      at = this.#anyReplica()
      if (outcome !== 'refused') return at
      await this.#pause(this.#random.between(0, 10))
    }
    recorded.refused = true
    return at
  }

  /** Mostly returns a replica that considers itself the leader, rightly or not, and sometimes any. */
  #anyReplica(): Member | undefined {
    const { running } = this.#group
    const leading = running.filter(({ replica }) => replica?.state.role.kind === 'leader')
    const choices = leading.length > 0 && this.#random.chance(0.9) ? leading : running
    return choices.length === 0 ? undefined : this.#random.pick(choices)
  }

  /** Sends a request. It waits while the process is paused, and is lost if the process dies; so is the reply. */
  #request(member: Member, recorded: RecordedOperation): Promise<Outcome> {
    const { simulation, config } = this.#group
    return new Promise((resolve) => {
      const giveUp = simulation.plan(config.patienceMs, () => resolve('silent'))
      const end = (outcome: Outcome): void => {
        giveUp()
        resolve(outcome)
      }
      member.process.world.clock.after(this.#random.between(0, maxTravelMs), () => {
        if (member.replica === undefined) return
        this.#call(member.replica, recorded.input).then(
          (output) =>
            simulation.plan(this.#random.between(0, maxTravelMs), () => {
              recorded.output = output
              recorded.returnedAt = ++this.#moment
              end('answered')
            }),
          (error: unknown) => end(this.#refusal(error, recorded)),
        )
      })
    })
  }

  async #call(replica: RunningReplica<string>, call: Call): Promise<string> {
    if (call.kind !== 'read') return replica.propose(encodeCommand({ id: `c${++this.#commands}`, call }))
    // This finds a stale read even if its register has not changed, which the check of linearizability cannot.
    const { commitIndex } = this.#group.invariants
    await replica.confirmLeadership()
    const { appliedIndex } = replica.state
    check(
      appliedIndex >= commitIndex,
      () => `a read sees entry ${appliedIndex}, but began after ${commitIndex} was committed`,
    )
    return registerValue(replica.space, call.key)
  }

  #refusal(error: unknown, recorded: RecordedOperation): Outcome {
    if (error instanceof NotLeaderError || error instanceof OverloadedError) return 'refused'
    if (!(error instanceof ProposalUncertainError)) this.#group.fail(error)
    return recorded.input.kind === 'read' ? 'refused' : 'uncertain'
  }

  #drawCall(): Call {
    const key = this.#random.pick(keys)
    const value = String(this.#recorded.length)
    const kind = this.#random.pick(['read', 'read', 'read', 'write', 'append', 'swap'] as const)
    if (kind === 'read') return { kind, key }
    return kind === 'swap' ? { kind, key, expected: this.#lastSeen(key), value } : { kind, key, value }
  }

  /** The probable value of the register, without which no swap would succeed. */
  #lastSeen(key: string): string {
    const last = this.#recorded.findLast(({ input, output }) => input.key === key && output !== undefined)
    return last?.output === undefined ? '' : stateAfter(last.output, last.input)
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.#group.simulation.plan(delayMs, resolve))
  }
}
