import type { ParticipantName, Payload, Token } from '@verdict/protocol'
import type { DelegationResult } from '@verdict/protocol/internal'
import type { Branch, BranchEvent } from '../../packages/participant/src/core/branch.ts'
import type { Choose } from './choice.ts'
import { nothing } from './names.ts'

// The operations of a call chain. A delegated call is named after the opening, the call and the delegation that made
// it, as in `p#1/1/2`, and returns its name.

/** How many calls an operation makes, and whether it makes the next one before it has a result. */
const ways = {
  'makes no call': { calls: 0, isInTurn: true },
  'calls once': { calls: 1, isInTurn: true },
  'calls twice in turn': { calls: 2, isInTurn: true },
  'calls twice at once': { calls: 2, isInTurn: false },
  'does not await its call': { calls: 1, isInTurn: true },
  'calls after it has returned': { calls: 0, isInTurn: true },
} as const

/** What the operations of a participant do. Each run chooses a way, so two copies of one call may differ. */
export interface Delegating {
  readonly to: ParticipantName
  readonly ways: readonly (keyof typeof ways)[]
}

/** An operation that has not returned yet. */
interface RunningOperation {
  readonly way: keyof typeof ways
  made: number
  received: number
}

/** What one opening has done in a chain. The invariants read it, also after its instance has died. */
export interface OpeningHistory {
  /** The delegated calls that its operations have made, except those that were refused at once. */
  made: string[]
  /** The delegated calls that it has run. */
  readonly ran: string[]
  /** Set if one of its calls got the result of another. */
  mixedUp?: { readonly call: string; readonly result: string }
  running?: RunningOperation | undefined
}

function nameOfDelegation(token: Token, n: number, k: number): string {
  return `${token}/${n}/${k}`
}

/** The opening that has made a delegated call. Undefined for a call of the owner. */
export function makerOf(call: string): string | undefined {
  return call.includes('/') ? call.split('/')[0] : undefined
}

/** Runs the operation of a branch's latest call, one step at a time. */
export class ChainOperation {
  readonly #branch: Branch
  readonly #history: OpeningHistory
  readonly #delegating: Delegating | undefined
  readonly #apply: (event: BranchEvent) => void
  readonly #end: (value: Payload) => void

  /** @param end passes the operation's value to the branch */
  constructor(
    branch: Branch,
    history: OpeningHistory,
    delegating: Delegating | undefined,
    apply: (event: BranchEvent) => void,
    end: (value: Payload) => void,
  ) {
    this.#branch = branch
    this.#history = history
    this.#delegating = delegating
    this.#apply = apply
    this.#end = end
  }

  /** Starts the operation. One that does not await its call returns in a later step of this kind. */
  work(choose: Choose): void {
    const { running } = this.#history
    if (running === undefined) {
      const way = this.#delegating === undefined ? 'makes no call' : choose(...this.#delegating.ways)
      this.#history.running = { way, made: 0, received: 0 }
      this.#proceed(this.#history.running)
    } else if (running.way === 'does not await its call') this.#return(running)
  }

  resume(k: number, result: DelegationResult): void {
    const history = this.#history
    const call = nameOfDelegation(this.#branch.token, this.#branch.started, k)
    if (result.kind === 'refused') {
      history.made = history.made.filter((made) => made !== call)
      return
    }
    const returned = Buffer.from(result.value).toString()
    if (returned !== call) history.mixedUp = { call, result: returned }
    if (history.running === undefined) return
    history.running.received += 1
    this.#proceed(history.running)
  }

  #proceed(running: RunningOperation): void {
    const { calls, isInTurn } = ways[running.way]
    while (running.made < calls && (!isInTurn || running.made === running.received)) this.#call(running)
    if (running.received === calls) this.#return(running)
  }

  #call(running: RunningOperation): void {
    if (this.#delegating === undefined) throw new Error('Broken invariant: an operation has no participant to call.')
    running.made += 1
    const { token, started: n } = this.#branch
    const operation = nameOfDelegation(token, n, running.made)
    this.#history.made.push(operation)
    const delegation = { k: running.made, called: this.#delegating.to, operation, args: nothing }
    this.#apply({ kind: 'delegation-requested', n, delegation })
  }

  #return(running: RunningOperation): void {
    const { calls, started } = this.#branch
    const name = calls[started - 1]?.name ?? ''
    if (makerOf(name) !== undefined) this.#history.ran.push(name)
    this.#history.running = undefined
    this.#end(new TextEncoder().encode(name) as Uint8Array as Payload)
    if (running.way === 'calls after it has returned') this.#call(running)
  }
}
