import { groupOf, type ParticipantName, parseId, type TransactionId } from '@verdict/protocol'
import type { ArrivingMessage, DepartingMessage } from '@verdict/runtime/simulated'
import type { Bank } from './bank.ts'
import { InvariantError } from './invariant-error.ts'
import { readMessage } from './read-message.ts'
import type { System } from './system.ts'

/**
 * When an instance got a request or an outcome of a transaction. What it sends next must hold for its store since then.
 */
interface ReceivedAt {
  firstMs: number
  lastMs: number
}

/**
 * Checks what participants report of their stores (rules R8, R13): a report is based on the store after the question,
 * never on an instance's memory.
 */
export class ReportChecker {
  readonly #system: System
  readonly #received = new Map<string, ReceivedAt>()
  /** When each committed row appeared in a bank's store. */
  readonly #committedSinceMs = new Map<string, number>()

  readonly #isDecided: (id: TransactionId) => boolean

  /** `isDecided` returns whether an outcome was sent: later votes do not count. */
  constructor(system: System, isDecided: (id: TransactionId) => boolean) {
    this.#system = system
    this.#isDecided = isDecided
    system.simulation.network.observeArrivals((message) => this.#arrived(message))
  }

  /** Called when a bank commits effects. */
  applied(bank: string, id: TransactionId): void {
    this.#committedSinceMs.set(`${bank} ${id}`, this.#system.simulation.nowMs)
  }

  /** Checks a message when it is sent. */
  departed(departing: DepartingMessage): void {
    const message = readMessage(departing)
    if (message?.type !== 'vote' && message?.type !== 'hazard') return
    const { from } = departing
    const bank = this.#system.banks.find(({ instances }) => instances.some(({ name }) => name === from))
    const received = this.#received.get(`${from} ${message.id}`)
    if (bank === undefined || received === undefined) return
    const sinceMs = received.firstMs
    received.firstMs = received.lastMs
    if (message.type === 'hazard') this.#checkHazard(bank, from, message.id, sinceMs)
    else if (message.vote.kind === 'prepared') this.#checkVote(bank, from, message.id, message.vote.token, sinceMs)
  }

  #arrived(arriving: ArrivingMessage): void {
    const message = readMessage(arriving)
    const ids =
      message?.type === 'prepare' || message?.type === 'seal' || message?.type === 'outcome'
        ? [message.id]
        : message?.type === 'inquiryAnswer'
          ? message.answers.map(({ id }) => id)
          : []
    const { nowMs } = this.#system.simulation
    for (const id of ids) {
      const key = `${arriving.to} ${id}`
      const received = this.#received.get(key)
      if (received === undefined) this.#received.set(key, { firstMs: nowMs, lastMs: nowMs })
      else received.lastMs = nowMs
    }
  }

  /** A vote `prepared` must be true for the store at some time since the request. */
  #checkVote({ name, database }: Bank, from: string, id: TransactionId, token: string, sinceMs: number): void {
    if (this.#isDecided(id)) return
    const isThere =
      database.prepared().some((prepared) => prepared.name.id === id && prepared.name.token === token) ||
      database.rows().some((row) => row.id === id) ||
      parseId(id).epoch <= (database.floors(name as ParticipantName).get(groupOf(id)) ?? 0)
    if (isThere || this.#system.losses.lastAtMs(name, id) >= sinceMs) return
    throw new InvariantError(`${from} votes that ${id} is prepared, and its store has nothing of it`)
  }

  /** If the committed row is older than the outcome, the participant must not report a hazard. */
  #checkHazard({ name, database }: Bank, from: string, id: TransactionId, sinceMs: number): void {
    const row = database.rows().find((found) => found.id === id)
    const record = this.#system.running().flatMap((coordinator) => coordinator.record(id) ?? [])[0]
    if (row?.state !== 'committed' || record?.outcome !== 'committed') return
    const counted = record.branches.find(({ participant }) => participant === name)
    const rowSinceMs = this.#committedSinceMs.get(`${name} ${id}`) ?? Number.POSITIVE_INFINITY
    if (row.token !== counted?.token || rowSinceMs >= sinceMs) return
    throw new InvariantError(`${from} reports a hazard of ${id}, which is committed there as it was decided`)
  }
}
