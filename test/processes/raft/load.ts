import { setTimeout as pause } from 'node:timers/promises'
import type { Bus } from '@verdict/runtime'
import { decodeAnswer, type Outcome, proposalHeaderBytes, proposeSubject } from './wire.ts'

/** After this time a proposal without a reply counts as lost: its result is unknown. */
const answerTimeoutMs = 2_000
/** Between a refusal and the next attempt. */
const refusedPauseMs = 5

/** What became of one proposal, and when. */
export interface Answered {
  readonly outcome: Outcome
  readonly result: number
}

/** Proposes different commands to the leader, one after another in each of some lanes, and records the replies. */
export class Load {
  /** Commands that were acknowledged. */
  readonly acknowledged = new Set<string>()
  /** All commands that were sent, once each. */
  readonly sent = new Set<string>()
  /** Acknowledged commands that the ledger applied more than once. */
  readonly appliedAgain = new Set<string>()
  readonly #bus: Bus
  readonly #name: string
  readonly #commandLength: number
  readonly #inbox: string
  readonly #waiting = new Map<number, (answered: Answered) => void>()
  #lanes: readonly Promise<void>[] = []
  #last = 0
  #stopped = false

  /** @param commandLength characters of a command; shorter ones are filled up */
  constructor(bus: Bus, name: string, commandLength = 0) {
    this.#bus = bus
    this.#name = name
    this.#commandLength = commandLength
    this.#inbox = `test.load.${name}.${process.pid}`
    bus.subscribe(this.#inbox, ({ payload }) => {
      const { number, ...answered } = decodeAnswer(payload)
      this.#waiting.get(number)?.(answered)
    })
  }

  /** Goes on proposing, in so many lanes, until `stop`. */
  start(lanes: number): void {
    this.#stopped = false
    this.#lanes = Array.from({ length: lanes }, () => this.#run())
  }

  /** Proposes one command that was never proposed before. */
  async propose(): Promise<Outcome> {
    const number = ++this.#last
    const command = `${this.#name}/${String(number).padStart(9, '0')}`.padEnd(this.#commandLength, '.')
    const { promise, resolve } = Promise.withResolvers<Answered>()
    this.#waiting.set(number, resolve)
    const timer = setTimeout(resolve, answerTimeoutMs, { outcome: 'uncertain', result: 0 })
    const proposal = Buffer.alloc(proposalHeaderBytes + command.length)
    proposal.writeUInt32BE(number)
    proposal.write(command, proposalHeaderBytes, 'latin1')
    this.sent.add(command)
    this.#bus.publish(proposeSubject, proposal, {
      replyTo: this.#inbox,
      onNoResponders: () => resolve({ outcome: 'refused', result: 0 }),
    })
    const { outcome, result } = await promise
    clearTimeout(timer)
    this.#waiting.delete(number)
    if (outcome === 'committed') this.acknowledged.add(command)
    if (result > 1) this.appliedAgain.add(command)
    return outcome
  }

  /** Resolves when more has been acknowledged than now, by a number. */
  async progress(count: number): Promise<void> {
    const target = this.acknowledged.size + count
    while (this.acknowledged.size < target) await pause(refusedPauseMs)
  }

  /** Ends the lanes, after the answers that they wait for. */
  async stop(): Promise<void> {
    this.#stopped = true
    await Promise.all(this.#lanes)
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      if ((await this.propose()) !== 'committed') await pause(refusedPauseMs)
    }
  }
}
