/** What a step does. `interpreter.ts` has the statements. */
export const kinds = [
  // Steps that give a session to their inner steps.
  'transaction', // a transaction of the library, with a callback
  'manual', // a transaction without a callback
  'savepoint',
  'client', // a client that is checked out without a transaction
  'own', // a transaction on such a client, which stays checked out afterwards
  'destroyed', // a client that is destroyed instead of released
  'alternate', // its inner transactions are open at the same time, and take one step each in turn
  'pool', // uses the pool instead of the surrounding session, and waits for the result
  'spawn', // the same, without waiting
  'late', // uses the pool after the code has returned, and ignores a failure
  // Two statements that depend on the state of the session, with the inner steps between them.
  'lock', // SELECT FOR UPDATE, then a write of a value that is computed from the result
  'invoice', // an insert, then an insert that refers to its generated id
  'setLocal', // changes a setting until the end of the transaction, then reads it
  'variable', // stores a value in the session without a plain SET, then reads it
  'defaults', // sets the isolation level or access mode of the session, then resets it
  'advisory', // takes an advisory lock of the session, then releases it
  'caught', // catches the failure of its inner step, without a transaction
  // Single statements.
  'add', // updates a cell
  'read', // reads a cell
  // Reads a cell through the pool inside a transaction; the result is documented to differ, so it is not compared.
  'peek',
  'cursor', // reads a cell several times, in batches
  'note', // an insert that conflicts with nothing
  'receipt', // an insert that generates an id
  'duplicate', // an insert that fails, and so rolls back the surrounding transaction or savepoint
  'book', // a function that writes inside a SELECT
  'procedure', // a procedure that writes
  'declined', // a procedure that writes and rolls back
  'tenant', // reads the setting that the hook of the pool makes at each checkout
  'stranger', // the same for another tenant
  'set', // changes a setting of a session that will be destroyed
  'settings', // reads what `set` and `setLocal` change
  'lookup', // reads that setting through a function of PostgreSQL; only `known-faults.ts` uses it
  'level', // finds the isolation level of its transaction
  'balance', // reads what `deposit` has committed
  // Steps of a race.
  'survey', // reads the ledger, and ignores the result
  'guard', // takes a lock that lasts until the end of the transaction
  'withdraw', // adds up the ledger, and takes 80 if that much is there
  // Steps that involve something other than the branch.
  'deposit', // a concurrent writer commits a row
  'pause',
  'stall', // a pause that is longer than the lock timeout
  'notify', // afterCommit
  'call', // calls another service
  'audit', // returns a lazy query from `outside`
  'callback', // writes in the callback of a query to another database
] as const

export type Kind = (typeof kinds)[number]

/**
 * The ways in which a kind of step can be written. `function` and `procedure` hide the action from the text of the
 * statement.
 */
export const variants = {
  late: ['afterCode', 'afterCallback', 'afterVote', 'afterOutcome'],
  setLocal: ['statement', 'parameter', 'function', 'computed', 'role', 'roleParameter'],
  set: ['statement', 'function'],
  advisory: ['statement', 'function'],
  cursor: ['library', 'declare'],
  guard: ['forUpdate', 'update', 'upsert', 'function', 'advisory'],
  // `debitFirst` gives the money back if the sum is negative. `procedure` does everything, between GET_LOCK and
  // RELEASE_LOCK.
  withdraw: ['statement', 'function', 'cte', 'debitFirst', 'procedure'],
} as const satisfies Partial<Record<Kind, readonly string[]>>

export type Variant<Of extends keyof typeof variants = keyof typeof variants> = (typeof variants)[Of][number]

/** From the lowest to the highest. */
export const levels = ['read committed', 'repeatable read', 'serializable'] as const
export type Level = (typeof levels)[number]

/** What a transaction, or the step `defaults`, asks for. */
export interface Characteristics {
  readonly level?: Level | undefined
  readonly readOnly?: boolean | undefined
}

export interface Step extends Characteristics {
  readonly kind: Kind
  readonly variant?: Variant | undefined
  /** Unique in the program. It is the value that the step writes, and the key of its result. */
  readonly id: number
  /** The row that the steps in `cellKinds` use. */
  readonly cell: number
  /** Whether a transaction or savepoint throws after its last step. */
  readonly throws: boolean
  readonly steps: readonly Step[]
}

/** Application code above the driver's pool. `layers.ts` implements it. */
export const layerKinds = [
  'subclass', // overrides `query` and the checkout
  'wrapper', // replaces them on the pool
  'promisified', // pool.query = promisify(pool.query)
  'listener', // wraps `query` of each new connection
  'bound', // the program uses methods that were bound before the service started
] as const

/**
 * Wrappers that send statements or change calls, but change no result on a pool. `active-layers.ts` implements them.
 */
export const activeLayerKinds = [
  'ping', // SELECT 1 at each checkout
  'one-set', // SET at each checkout
  'two-sets', // two SETs in one text at each checkout
  'reset-all', // RESET ALL at each checkout
  'query-timeout', // adds the driver's timeout to each query of the pool
  'unawaited-log', // inserts a row after each query of the pool, without waiting
] as const

export type ActiveLayer = (typeof activeLayerKinds)[number]
export type Layer = (typeof layerKinds)[number] | ActiveLayer

/** What is fixed when a service starts. */
export interface Setup {
  /** The default isolation level of the pool's connections. */
  readonly poolLevel: Level
  /** The option of the resource for PostgreSQL. */
  readonly statementSavepoints: boolean
  readonly layers: readonly Layer[]
}

export const locations = ['operation', 'local', 'callback'] as const

/** Application code that runs in one branch. */
export interface Program {
  readonly setup: Setup
  /** Where the code runs: in an operation, in `tx.local`, or directly in the callback of the transaction. */
  readonly location: (typeof locations)[number]
  /** The isolation level that the code first sets with `sql.query`. */
  readonly branchLevel?: Level | undefined
  /** Whether another service writes too, so that the branch must be prepared. */
  readonly isTwoPhase: boolean
  /** Whether the transaction aborts after the code has run. */
  readonly aborts: boolean
  /** Whether a hook of the pool sets a tenant at each checkout. */
  readonly hasHooks: boolean
  /** Whether the code is a function without `async` that only returns a lazy insert. It then has no strands. */
  readonly returnsQuery: boolean
  /** Strands run in parallel. The steps of a strand, which are called units, run one after another. */
  readonly strands: readonly (readonly Step[])[]
}

/** What a pair of server and library can do. */
export interface Traits {
  readonly isPostgres: boolean
  readonly hasHooks: boolean
  readonly hasManualTransactions: boolean
  readonly hasClients: boolean
  readonly destroysClients: boolean
  readonly hasReadOnlyTransactions: boolean
  readonly hasCursors: boolean
  /** Whether the library takes part in the callback of a transaction without `tx.local`. */
  readonly joinsCallback: boolean
  /** Whether Verdict sees the callback of the library's transactions. It does not if it is only given a pool. */
  readonly showsCallbacks: boolean
  /** Whether Verdict sees the release of a client. */
  readonly seesReleases: boolean
}

/** These steps and all their inner steps, in the order of the text. */
export function everyStep(steps: readonly Step[]): Step[] {
  return steps.flatMap((step) => [step, ...everyStep(step.steps)])
}

/** Whether one of these steps, or of their inner steps, has one of these kinds. */
export function contains(steps: readonly Step[], wanted: readonly Kind[]): boolean {
  return steps.some((step) => wanted.includes(step.kind) || contains(step.steps, wanted))
}

/** Whether two transactions run the program at the same time. It then has one strand, whose last unit withdraws. */
export function isRace({ strands }: Program): boolean {
  return contains(strands.flat(), ['withdraw'])
}

/** The level of the pool, and every level that the program asks for. */
export function levelsIn({ setup, branchLevel, strands }: Program): Level[] {
  const asked = [branchLevel, ...everyStep(strands.flat()).map(({ level }) => level)]
  return [setup.poolLevel, ...asked.filter((level) => level !== undefined)]
}

/** The steps that use a cell. Only their order matters for the result. */
export const cellKinds: readonly Kind[] = ['lock', 'add', 'read', 'cursor']
