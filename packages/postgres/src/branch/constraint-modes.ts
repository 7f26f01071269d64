// An inner COMMIT only releases a savepoint, so the modes of SET CONSTRAINTS last until the branch ends.
import { warnOnce } from '@verdict/protocol/internal'
import { firstWord, functionsIn, writesOrLocks } from './statement.ts'

/** Whether constraints are deferred, by the names in SET CONSTRAINTS, which include `all`. */
export type Modes = ReadonlyMap<string, boolean>

const setConstraints = /\bset\s+constraints\s+(.+?)\s+(deferred|immediate)\b/is

const outlivesCommit =
  'An inner transaction sent SET CONSTRAINTS … IMMEDIATE, and code wrote after its COMMIT. In a Verdict transaction the mode lasts until the end, so deferred triggers and constraints now run after each statement. At worst, an invoice gets its total before it has its lines. Before that COMMIT, send SET CONSTRAINTS … DEFERRED for the constraints that are initially deferred.'

/**
 * Warns if code writes under an IMMEDIATE that a committed inner transaction has left. It sends no query, so it cannot
 * know whether the write has a deferred trigger, and the warning does not count as a risk.
 */
export class ConstraintModes {
  /** The modes that the open inner transaction has set. */
  #ofTransaction: Modes = new Map()
  /** The modes that committed inner transactions have set, and that no later command has replaced. */
  #left: Modes = new Map()

  /** Call it before each statement of the application. */
  before(text: string, isInTransaction: boolean): void {
    if (firstWord(text) === 'set') this.#noteCommand(text, isInTransaction)
    else if (this.#hasLeftImmediate && (writesOrLocks(text) || functionsIn(text).length > 0))
      warnOnce(outlivesCommit, { code: 'VERDICT_DIFFERS_FROM_POOL', isHarmless: true })
  }

  noteCommit(): void {
    this.#left = new Map([...this.#left, ...this.#ofTransaction])
    this.#ofTransaction = new Map()
  }

  /** The server restores the modes at a rollback. */
  noteRollback(): void {
    this.#ofTransaction = new Map()
  }

  get #hasLeftImmediate(): boolean {
    return [...this.#left.values()].includes(false)
  }

  #noteCommand(text: string, isInTransaction: boolean): void {
    const named = modesAfter(text, new Map())
    if (named === undefined) return
    this.#left = new Map([...this.#left].filter(([name]) => !named.has(name) && !named.has('all')))
    if (isInTransaction) this.#ofTransaction = modesAfter(text, this.#ofTransaction) ?? named
  }
}

/** The modes after a command. Undefined unless it is SET CONSTRAINTS. */
export function modesAfter(text: string, earlier: Modes): Modes | undefined {
  const [, list, mode] = setConstraints.exec(text) ?? []
  if (list === undefined) return undefined
  const names = list.split(',').map((name) => plainName(name.slice(name.lastIndexOf('.') + 1)))
  const isDeferred = mode?.toLowerCase() === 'deferred'
  return new Map([...(names.includes('all') ? [] : earlier), ...names.map((one) => [one, isDeferred] as const)])
}

export function plainName(name: string): string {
  return name.replaceAll('"', '').trim().toLowerCase()
}
