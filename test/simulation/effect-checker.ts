import type { TransactionId } from '@verdict/protocol'
import { accounts, type Bank, openingBalance } from './bank.ts'
import { isChainRow } from './chains/rows.ts'
import { InvariantError } from './invariant-error.ts'
import type { System } from './system.ts'

type Effect = ReturnType<Bank['database']['effects']>[number]

/** Final effects at each bank: at most once for each transaction, and all or none of a transaction. */
export class EffectChecker {
  readonly #system: System
  /** Effects of each bank, in order. If a store goes back in time, the newest disappear. */
  readonly #seen = new Map<string, Effect[]>()

  readonly #revisions = new Map<string, string>()

  constructor(system: System) {
    this.#system = system
  }

  /** Effects that are new since the last call. */
  fresh(): { readonly bank: string; readonly effect: Effect }[] {
    return this.#system.banks.flatMap(({ name, database }) => {
      const { revision } = database
      if (this.#revisions.get(name) === revision) return []
      this.#revisions.set(name, revision)
      const effects = database.effects()
      const seen = this.#seen.get(name) ?? []
      // A database that has replaced this one may differ anywhere, even if its last effects are the same.
      const differsAt = seen.findIndex(({ name: { id } }, index) => effects[index]?.name.id !== id)
      const isUnchanged = differsAt === -1
      const known = isUnchanged ? seen.length : differsAt
      const unchanged = seen.slice(0, known)
      const fresh = effects.slice(known)
      for (const [index, effect] of fresh.entries()) {
        const { id } = effect.name
        const isThere = [...unchanged, ...fresh.slice(0, index)].some((other) => other.name.id === id)
        if (isThere) throw new InvariantError(`${name} applied ${id} twice`)
      }
      if (fresh.length > 0 || !isUnchanged) this.#seen.set(name, [...unchanged, ...fresh])
      return fresh.map((effect) => ({ bank: name, effect }))
    })
  }

  has(bank: string, id: TransactionId): boolean {
    return this.#of(bank, id) !== undefined
  }

  hasAny(id: TransactionId): boolean {
    return this.#system.banks.some(({ name }) => this.has(name, id))
  }

  /** Whether the transaction's notifications were sent. */
  hasAnnounced(bank: string, id: TransactionId): boolean {
    return (this.#of(bank, id)?.notices.length ?? 0) > 0
  }

  /** No transaction may have changed the sum over all banks, and each balance must be the sum of the effects. */
  atRest(): void {
    const moved = new Map<TransactionId, number>()
    for (const bank of this.#system.banks) {
      const balances = new Map<string, number>(accounts.map((account) => [account, openingBalance]))
      for (const { name, writes } of this.#seen.get(bank.name) ?? []) {
        for (const [account, value] of writes) {
          if (isChainRow(account)) continue
          const delta = Number(value) - (balances.get(account) ?? 0)
          moved.set(name.id, (moved.get(name.id) ?? 0) + delta)
          balances.set(account, Number(value))
        }
      }
      for (const [account, balance] of balances) {
        if (Number(bank.database.value(account)) !== balance)
          throw new InvariantError(
            `${bank.name} has another balance of ${account} than ${balance}, which was moved there`,
          )
      }
    }
    for (const [id, sum] of moved) {
      if (sum !== 0 && !this.#system.losses.hasAny(id))
        throw new InvariantError(`${id} changed the sum over all banks by ${sum}`)
    }
  }

  #of(bank: string, id: TransactionId): Effect | undefined {
    return this.#seen.get(bank)?.find(({ name }) => name.id === id)
  }
}
