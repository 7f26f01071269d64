import type { Ledger } from './ledger.ts'

/** A run needs one successful audit under load for so many committed orders. A normal run has several times as many. */
const ordersPerAudit = 500
/** A shorter run needs one such audit too, from this many committed orders. */
const ordersForFirstAudit = 100

/** What the services of the shop report about all orders. */
export interface Totals {
  readonly placed: { readonly orders: number; readonly cents: number; readonly items: number }
  readonly paidCents: number
  readonly reservedItems: number
  /** Undefined if the shop has no service `loyalty`. */
  readonly earnings: number | undefined
}

/** The results of the audits that run while orders are placed. */
export class AuditTally {
  /** The audits that read all totals, and those of them that began while orders were in flight. */
  succeeded = 0
  underLoad = 0
  unavailable = 0
  /** What was wrong, with one entry for each audit that found something. */
  readonly wrong: string[] = []
  #refusal: string | undefined
  #lastFailure: string | undefined
  #hasLastFailed = false

  /** @param before the ledger's counts when the audit began */
  add({ placed, paidCents, reservedItems, earnings }: Totals, before: Pick<Ledger, 'committed' | 'inFlight'>): void {
    this.succeeded += 1
    if (before.inFlight > 0) this.underLoad += 1
    this.#hasLastFailed = false
    const { orders, cents, items } = placed
    const differences = [
      paidCents !== cents && `${cents} cents were ordered and ${paidCents} paid`,
      reservedItems !== items && `${items} items were ordered and ${reservedItems} reserved`,
      earnings !== undefined && earnings !== orders && `${orders} orders were placed and ${earnings} earned points`,
      orders < before.committed && `${before.committed} orders were confirmed and ${orders} placed`,
    ].filter((difference) => difference !== false)
    if (differences.length > 0) this.wrong.push(differences.join('; '))
  }

  /** @param isRefusal whether the cause is permanent, and so is not explained by a killed process */
  addFailure(message: string, isRefusal: boolean): void {
    this.unavailable += 1
    this.#lastFailure = message
    this.#hasLastFailed = true
    if (isRefusal) this.#refusal = message
  }

  /** Returns why a run with this many committed orders has failed, or undefined if it has passed. */
  problem(committed: number): string | undefined {
    const { wrong, succeeded, underLoad } = this
    if (wrong.length > 0) return `${wrong.length} of ${succeeded} audits found wrong sums, for example: ${wrong[0]}`
    if (this.#refusal !== undefined) return `an audit was refused: ${this.#refusal}`
    if (this.#hasLastFailed) return `the audit after the last order failed: ${this.#lastFailure}`
    const needed = committed < ordersForFirstAudit ? 0 : Math.max(1, Math.floor(committed / ordersPerAudit))
    if (underLoad >= needed) return undefined
    return `only ${underLoad} audits succeeded under load, and ${needed} are needed. ${this.#lastFailure ?? ''}`.trim()
  }
}
