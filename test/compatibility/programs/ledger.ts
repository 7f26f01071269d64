import {
  type BranchKey,
  type BranchNote,
  type CommitNote,
  type CommitResult,
  type OpenBranch,
  type PrepareResult,
  type Resource,
  ResourceRefusal,
  type Row,
} from '@verdict/participant'
import { type Epoch, type GroupId, groupOf, parseId, type TransactionId } from '@verdict/protocol'

/** What an operation works with. */
export interface LedgerSession {
  readonly ledger: {
    add(account: string, cents: number): void
    balance(account: string): number
  }
}

type Postings = readonly (readonly [account: string, cents: number])[]
type Prepared = BranchNote & { readonly postings: Postings; readonly atMs: number }

/** A store of somebody's own, outside all processes that use it: accounts, to which amounts are posted. */
export class Ledger {
  readonly accounts = new Map<string, number>()
  readonly prepared = new Map<TransactionId, Prepared>()
  readonly rows = new Map<TransactionId, Extract<Row, { state: 'committed' | 'aborted' }>>()
  readonly floors = new Map<GroupId, Epoch>()
  /** It says that it keeps a prepared branch, and does not. */
  isForgetful = false

  post(postings: Postings): void {
    for (const [account, cents] of postings) this.accounts.set(account, (this.accounts.get(account) ?? 0) + cents)
  }

  isForgotten(id: TransactionId): boolean {
    return parseId(id).epoch <= (this.floors.get(groupOf(id)) ?? 0)
  }
}

class LedgerBranch implements OpenBranch<LedgerSession> {
  readonly session: LedgerSession
  readonly #ledger: Ledger
  readonly #postings: (readonly [string, number])[] = []
  #ended = false

  constructor(ledger: Ledger, readOnly: boolean) {
    this.#ledger = ledger
    this.session = {
      ledger: {
        add: (account, cents) => {
          if (this.#ended || readOnly) throw new Error('closed for postings')
          if (account === 'frozen') throw new Error('frozen')
          this.#postings.push([account, cents])
        },
        balance: (account) =>
          this.#postings.reduce(
            (sum, [posted, cents]) => (posted === account ? sum + cents : sum),
            ledger.accounts.get(account) ?? 0,
          ),
      },
    }
  }

  async prepare(note: BranchNote): Promise<PrepareResult> {
    if (this.#ended) return { kind: 'refused', reason: { code: 'over', message: 'It has ended.', retryable: false } }
    this.#ended = true
    if (this.#postings.length === 0 && note.serializable !== true) return { kind: 'read-only' }
    const obstacle = this.#obstacle(note.id)
    if (obstacle !== undefined) return { kind: obstacle }
    if (!this.#ledger.isForgetful)
      this.#ledger.prepared.set(note.id, { ...note, postings: this.#postings, atMs: performance.now() })
    return { kind: 'prepared' }
  }

  async commit({ id, digest, token, results, rowAlways }: CommitNote): Promise<CommitResult> {
    if (this.#ended) return { kind: 'refused', reason: { code: 'over', message: 'It has ended.', retryable: false } }
    this.#ended = true
    if (this.#postings.length === 0 && !rowAlways) return { kind: 'read-only' }
    const obstacle = this.#obstacle(id)
    if (obstacle !== undefined) return { kind: obstacle }
    this.#ledger.post(this.#postings)
    this.#ledger.rows.set(id, { state: 'committed', mode: 'lone', digest, token, ...(results && { results }) })
    return { kind: 'committed' }
  }

  async rollback(): Promise<void> {
    this.#ended = true
  }

  #obstacle(id: TransactionId): 'exists' | 'expired' | undefined {
    if (this.#ledger.rows.has(id) || this.#ledger.prepared.has(id)) return 'exists'
    return this.#ledger.isForgotten(id) ? 'expired' : undefined
  }
}

/** One instance's way to a ledger, written against the contract of `Resource`. */
export function ledgerResource(ledger: Ledger): Resource<LedgerSession> {
  const preparedAs = ({ id, digest, token }: BranchKey): Prepared | undefined => {
    const found = ledger.prepared.get(id)
    return found?.digest === digest && found.token === token ? found : undefined
  }
  let open = 0
  return {
    start: async ({ participant }) => {
      if (participant.length === 0) throw new Error('a participant has a name')
      return { durability: 'full', capacity: 50 }
    },
    open: async ({ lockTimeoutMs, readOnly = false, id }) => {
      if (lockTimeoutMs <= 0) throw new ResourceRefusal({ code: 'late', message: `${id} is late`, retryable: true })
      open += 1
      return new LedgerBranch(ledger, readOnly)
    },
    finish: async (key, ending) => {
      const found = preparedAs(key)
      if (found === undefined) return 'absent'
      ledger.prepared.delete(key.id)
      if (ending === 'committed') {
        const { digest, token, results } = found
        ledger.post(found.postings)
        ledger.rows.set(key.id, { state: 'committed', mode: 'logged', digest, token, ...(results && { results }) })
      } else if (ending === 'aborted') ledger.rows.set(key.id, { state: 'aborted' })
      return 'done'
    },
    look: async (id) => {
      const found = ledger.prepared.get(id)
      if (found === undefined) return ledger.rows.get(id) ?? { state: 'nothing' }
      const { digest, token, results } = found
      return { state: 'prepared', digest, token, history: 'same', ...(results && { results }) }
    },
    inDoubt: async (minAgeMs, limit) =>
      [...ledger.prepared.values()]
        .filter(({ atMs }) => performance.now() - atMs >= minAgeMs)
        .slice(0, limit)
        .map(({ id, digest, token, trace }) => ({ id, digest, token, history: 'same', ...(trace && { trace }) })),
    tombstone: async (id) => {
      if (ledger.rows.has(id) || ledger.prepared.has(id)) return 'exists'
      if (ledger.isForgotten(id)) return 'expired'
      ledger.rows.set(id, { state: 'aborted' })
      return 'done'
    },
    raiseFloor: async (group, floor) => {
      if ((ledger.floors.get(group) ?? 0) >= floor) return 'stood'
      ledger.floors.set(group, floor)
      return 'raised'
    },
    floors: async () => new Map(ledger.floors),
    collect: async (group, limit, after) => {
      const old = [...ledger.rows.keys()].filter((id) => groupOf(id) === group && ledger.isForgotten(id)).toSorted()
      const passed = old.filter((id) => after === undefined || id > after).slice(0, limit)
      const logged = passed.flatMap((id) => {
        const row = ledger.rows.get(id)
        return row?.state === 'committed' && row.mode === 'logged' ? [{ id, digest: row.digest, token: row.token }] : []
      })
      for (const id of passed) if (!logged.some((key) => key.id === id)) ledger.rows.delete(id)
      const last = passed.length < limit ? undefined : passed.at(-1)
      return { deleted: passed.length - logged.length, logged, last }
    },
    forget: async (ids) => {
      for (const id of ids) if (ledger.isForgotten(id)) ledger.rows.delete(id)
    },
    explain: (error) =>
      error instanceof Error && error.message === 'frozen'
        ? { code: 'account-frozen', message: `The account is frozen (${open} branches so far).`, retryable: false }
        : undefined,
    stop: async () => undefined,
  }
}
