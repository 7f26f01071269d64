// The option `isolationLevel` of a service covers only Verdict's transactions. A transaction that a library begins
// outside them keeps its own level, and the database does not check it against the serializable ones.
// Session stores and job queues look the same, so this is only a check of `rehearse`.
import { announceMistake } from '@verdict/context'
import { atApplicationLine } from '../connection/application-line.ts'

/** The fields of `OutsideQuery` that are needed here. */
interface Statement {
  readonly text: string
  readonly label: string
  readonly command: string | undefined
  readonly isWrite: boolean
}

/** What the statements of a connection have shown so far. */
interface Levels {
  isInTransaction: boolean
  /** The level of the open transaction. MySQL sets it before the transaction begins. */
  ofTransaction?: string | undefined
  ofSession?: string | undefined
}

const connections = new WeakMap<object, Levels>()

const namedLevel = /isolation(?:\s+level\s|\s*=|\s+to\s)\s*'?(\w+)/i
const sessionScope = /\b(?:session|default_transaction_isolation)\b/i
const ending = /\b(?:commit|end|rollback)\b/i
const dataChange = /^(?:insert|update|delete|merge|replace|with)\b/i
const schemaChange = /^(?:create|alter|drop)\b/i

/** Follows a connection's statements outside Verdict, and reports a transaction that writes below SERIALIZABLE. */
export function watchLibraryTransaction(connection: object, statement: Statement, defaultLevel?: string): void {
  const { text, label, command, isWrite } = statement
  const levels = connections.getOrInsertComputed(connection, () => ({ isInTransaction: false }))
  if (command === 'BEGIN' || command === 'START' || /^set\b/i.test(label)) {
    const level = namedLevel.exec(text)?.[1]?.toLowerCase()
    if (level !== undefined) levels[sessionScope.test(text) ? 'ofSession' : 'ofTransaction'] = level
    if (command !== undefined) levels.isInTransaction = !ending.test(text) // one text may hold a whole transaction
  } else if ((command !== undefined && ending.test(command)) || schemaChange.test(label)) {
    // A migration is ignored, because it does not run beside the service's transactions.
    levels.isInTransaction = false
    levels.ofTransaction = undefined
  } else if (levels.isInTransaction && isWrite && dataChange.test(label)) {
    if ((levels.ofTransaction ?? levels.ofSession ?? defaultLevel) !== 'serializable') report(label)
  }
}

function report(label: string): void {
  const what = `A transaction of your database library sends «${label}»${atApplicationLine()} outside Verdict, and has not asked for SERIALIZABLE. The option isolationLevel of the service does not cover it, so it can break a rule that serializable transactions check, such as a minimum balance. If they use the same data, run it in verdict.transaction.`
  announceMistake({ kind: 'escape', what })
}
