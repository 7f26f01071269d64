import type { SessionWork, StatementHooks } from '@verdict/participant'
import type { Connection, Statement } from './connection.ts'
import type { SimulatedValue } from './tables.ts'

/**
 * The simulated table as one branch sees it. Every method except `peek` locks its row until the branch ends. In a
 * snapshot only `peek` and `get` can read, and neither locks.
 */
export interface SimulatedTable {
  /**
   * Reads a value without a lock: another transaction may change it before it is used. In a serializable transaction
   * it locks, like `get`.
   */
  peek(key: string): Promise<SimulatedValue | undefined>
  /** Reads a value under a shared lock. */
  get(key: string): Promise<SimulatedValue | undefined>
  /** Reads a value under an exclusive lock, to change it. */
  getForUpdate(key: string): Promise<SimulatedValue | undefined>
  put(key: string, value: SimulatedValue): Promise<void>
  /**
   * Adds `delta` to a number (0 if there is none) and returns the sum.
   * @throws SimulatedSqlError `23514` if the sum is below `min`; the branch can then only be rolled back.
   */
  add(key: string, delta: number, options?: { readonly min?: number }): Promise<number>
  /**
   * Sends a notification with the commit, and writes no row. As in PostgreSQL, a branch with a notification cannot be
   * prepared.
   */
  notify(text: string): Promise<void>
}

/** The session that operations receive from `memoryResource` and `simulatedResource`. */
export interface SimulatedSession {
  readonly table: SimulatedTable
}

/**
 * Returns the table for one branch. `check` throws once the branch has ended, `onWrite` is called before a statement
 * that changes a value, and `hooks` returns the hooks for statements, if the branch has any.
 */
export function tableOn(
  connection: Connection,
  work: SessionWork,
  check: () => void,
  onWrite: () => void,
  hooks: () => StatementHooks | undefined,
): SimulatedTable {
  /** The wait of the latest statement that is not sent yet. Later statements must not overtake it. */
  let lastWait: Promise<unknown> | undefined
  const requestWatched = async <T>(watcher: StatementHooks, statement: Statement<T>): Promise<T> => {
    const waiting = watcher.beforeStatement()
    if (waiting !== undefined || lastWait !== undefined) {
      const wait = Promise.all([lastWait, waiting])
      lastWait = wait
      await wait
      if (lastWait === wait) lastWait = undefined
      check()
    }
    try {
      return await connection.request(statement)
    } finally {
      watcher.afterStatement()
    }
  }
  const request = <T>(description: string, statement: Statement<T>): Promise<T> =>
    work.ask(description, async () => {
      check()
      const watcher = hooks()
      return watcher === undefined ? connection.request(statement) : requestWatched(watcher, statement)
    })
  const write = <T>(description: string, statement: Statement<T>): Promise<T> => {
    onWrite()
    return request(description, statement)
  }
  return {
    peek: (key) => request('a peek', (backend) => backend.peek(key)),
    getForUpdate: (key) => request('a getForUpdate', (backend) => backend.getForUpdate(key)),
    get: (key) => request('a get', (backend) => backend.get(key)),
    put: (key, value) => write('a put', (backend) => backend.put(key, value)),
    add: (key, delta, { min = Number.NEGATIVE_INFINITY } = {}) =>
      write('an add', (backend) => backend.add(key, delta, min)),
    notify: (text) => request('a notify', (backend) => backend.notify(text)),
  }
}
