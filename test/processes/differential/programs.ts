/** What a step does. `interpreter.ts` has the statements. */
export type Kind =
  // Steps that give a session to their inner steps.
  | 'transaction' // a transaction of the library, with a callback
  | 'manual' // a transaction without a callback
  | 'savepoint'
  | 'client' // a client that is checked out without a transaction
  | 'own' // a transaction on such a client, which stays checked out afterwards
  | 'alternate' // its inner transactions are open at the same time, and take one step each in turn
  | 'pool' // uses the pool instead of the surrounding session, and waits for the result
  | 'spawn' // the same, without waiting
  // Two statements that depend on the state of the session, with the inner steps between them.
  | 'lock' // SELECT FOR UPDATE, then a write of a value that is computed from the result
  | 'invoice' // an insert, then an insert that refers to its generated id
  | 'setLocal' // SET LOCAL, then a read of the setting
  | 'variable' // stores a value in the session without a plain SET, then reads it
  // Single statements.
  | 'add' // updates a cell
  | 'read' // reads a cell
  | 'peek' // reads a cell through the pool inside a transaction; the result is documented to differ, so it is not compared
  | 'note' // an insert that conflicts with nothing
  | 'receipt' // an insert that generates an id
  | 'duplicate' // an insert that fails, and so rolls back the surrounding transaction or savepoint
  | 'book' // a function that writes inside a SELECT
  | 'procedure' // a procedure that writes
  | 'declined' // a procedure that writes and rolls back
  | 'tenant' // reads the setting that the hook of the pool makes at each checkout
  | 'stranger' // the same for another tenant
  | 'balance' // reads what `deposit` has committed
  // Steps that involve something other than the branch.
  | 'deposit' // a concurrent writer commits a row
  | 'pause'
  | 'notify' // afterCommit
  | 'call' // calls another service
  | 'audit' // returns a lazy query from `outside`
  | 'callback' // writes in the callback of a query to another database

export interface Step {
  readonly kind: Kind
  /** Unique in the program. It is the value that the step writes, and the key of its result. */
  readonly id: number
  /** The row that `lock`, `add` and `read` use. */
  readonly cell: number
  /** Whether a transaction or savepoint throws after its last step. */
  readonly throws: boolean
  readonly steps: readonly Step[]
}

/** Application code that runs in one branch. */
export interface Program {
  /** Where the code runs: in an operation, in `tx.local`, or directly in the callback of the transaction. */
  readonly location: 'operation' | 'local' | 'callback'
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
export function contains(steps: readonly Step[], kinds: readonly Kind[]): boolean {
  return steps.some((step) => kinds.includes(step.kind) || contains(step.steps, kinds))
}

/** The steps that use a cell. Only their order matters for the result. */
export const cellKinds: readonly Kind[] = ['lock', 'add', 'read']

/** A program on one line, such as `local, aborts: transaction(lock0(pause) throw) | add0`. */
export function show(program: Program): string {
  const { location, isTwoPhase, aborts, hasHooks, returnsQuery, strands } = program
  const flags = [location, isTwoPhase && 'two-phase', aborts && 'aborts', hasHooks && 'hooks'].filter(Boolean)
  const code = returnsQuery ? 'return a lazy query' : strands.map((units) => units.map(showStep).join(' ')).join(' | ')
  return `${flags.join(', ')}: ${code}`
}

function showStep({ kind, cell, throws, steps }: Step): string {
  const inner = [...steps.map(showStep), ...(throws ? ['throw'] : [])]
  return `${kind}${cellKinds.includes(kind) ? cell : ''}${inner.length > 0 ? `(${inner.join(' ')})` : ''}`
}
