import { inspect } from 'node:util'
import type { Fault, FaultKind } from './fault.ts'

const maxSeenLength = 400 // larger states need a debugger

/** The names that appear in the message of a fault. */
export interface Subject {
  readonly operation: string
  /** Member of the operation's context that gives access to its store. */
  readonly session: string
}

/** Messages for all faults. `when` names the crash point at the start of a message. */
export const faults = {
  left: ({ operation, session }: Subject, when: string, seen: string): Fault => ({
    ...outside(session, 3, seen),
    sentence: `${when}, the effect of '${operation}' was not rolled back, because it writes outside the branch's transaction.`,
  }),

  notOnce: ({ operation, session }: Subject, when: string, seen: string): Fault => ({
    ...outside(session, 2, seen),
    sentence: `${when}, '${operation}' did not take effect exactly once, because it writes outside the branch's transaction.`,
  }),

  early: ({ operation, session }: Subject, seen: string): Fault => ({
    ...outside(session, 1, seen),
    sentence: `Other connections could see an effect of '${operation}' before the commit, because it writes outside the branch's transaction.`,
  }),

  ended: ({ operation }: Subject): Fault => ({
    ...fault('ended'),
    sentence: `'${operation}' ends the branch's transaction itself, so some of its writes would remain even if the transaction aborts.`,
    remedy:
      'Remove COMMIT, ROLLBACK and similar statements from the operation. Throw an error to refuse the call, and use SAVEPOINT to roll back a part of the work.',
  }),

  race: ({ operation, session }: Subject, seen: string): Fault => ({
    ...fault('race', seen),
    sentence: `When two calls run at the same time, '${operation}' loses an update, because it reads the data that it changes without a lock, or on another connection.`,
    remedy: `Read through ${session} of the operation's context and take a lock (SELECT … FOR UPDATE), or read and write in a single statement.`,
  }),

  unawaited: ({ operation }: Subject, statement: string): Fault => ({
    ...fault('unawaited'),
    sentence: `'${operation}' returns without awaiting a statement (${statement}). The statement could fail unnoticed, or miss the commit.`,
    remedy: 'Await every promise before the operation returns.',
  }),

  swallowed: ({ operation }: Subject, when: string, statement: string, seen: string): Fault => ({
    ...fault('swallowed', seen),
    sentence: `${when} (${statement}), '${operation}' ignores the error and continues, so only part of its work would be committed.`,
    remedy: 'Do not catch errors of the session. A branch with a failed statement must be refused.',
  }),

  memory: ({ operation }: Subject, seen: string): Fault => ({
    ...fault('memory', seen),
    sentence: `After a run that was rolled back, '${operation}' behaves differently on the same data. It keeps state that outlives the run, such as a variable in memory.`,
    remedy:
      "Store that state in the database, through the operation's context. If the difference is intended, as with a number from a sequence, add `memory` to `accept`.",
  }),

  varies: ({ operation }: Subject, seen: string): Fault => ({
    ...fault('varies', seen),
    sentence: `'${operation}' behaves differently in two runs on the same data. It depends on something else, such as a variable in memory, the clock or random numbers.`,
    remedy:
      'Store that value in the database, or pass it as an argument. If the difference is intended, as with an id from a sequence (serial, identity), add `varies` to `accept`.',
  }),

  locked: ({ operation }: Subject, when: string): Fault => ({
    ...fault('locked'),
    sentence: `${when}, a lock that '${operation}' needs was still held at the end, because it leaves work open outside its branch.`,
    remedy: "Do not open a separate transaction in the operation. Use the session in the operation's context.",
  }),

  unplain: ({ operation }: Subject, seen: string): Fault => ({
    ...fault('unplain', seen),
    sentence: `The result of '${operation}' is not plain data. It cannot be serialized, or the caller would receive a different value.`,
    remedy: 'Return only JSON values, undefined, dates, bytes and 64-bit bigints.',
  }),

  slow: ({ operation }: Subject, budgetMs: number, waitsFor: string): Fault => ({
    ...fault('slow'),
    sentence: `'${operation}' did not return within ${budgetMs} ms, because it is waiting for ${waitsFor}.`,
    remedy:
      'The operation holds its locks for as long as it runs, so it should wait only for its own statements. Another connection can never acquire a lock that the branch holds.',
  }),

  network: ({ operation }: Subject, what: string): Fault => ({
    ...fault('network'),
    sentence: `'${operation}' starts ${what} while it runs. An abort does not undo its effects, and every retry repeats them.`,
    remedy: 'Do this before the transaction and pass the result as an argument, or do it after the commit.',
  }),

  refused: ({ operation }: Subject, why: string): Fault => ({
    ...fault('refused'),
    sentence: `The example call of '${operation}' was refused, so no crash could be tested: ${why}`,
    remedy: 'Use a call that succeeds on the data that `reset` creates.',
  }),

  unseen: ({ operation }: Subject): Fault => ({
    ...fault('unseen'),
    sentence: `The example call of '${operation}' changed nothing that \`state\` shows, so nothing could be checked.`,
    remedy: 'Make `state` return the data that the call changes, or use a call that changes something.',
  }),

  unsteady: ({ operation }: Subject, seen: string): Fault => ({
    ...fault('unsteady', seen),
    sentence: `\`state\` returned different data after the second \`reset\` than after the first, so the runs of '${operation}' cannot be compared.`,
    remedy: 'Make `reset` restore exactly the same data, and leave timestamps and generated names out of `state`.',
  }),
}

/** Describes two values that should have been equal. */
export function difference(expected: unknown, found: unknown): string {
  return `expected ${show(expected)}, found ${show(found)}`
}

export function show(value: unknown): string {
  const text = inspect(value, { depth: 6, breakLength: Number.POSITIVE_INFINITY })
  return text.length <= maxSeenLength ? text : `${text.slice(0, maxSeenLength - 1)}…`
}

function fault(kind: FaultKind, seen?: string): Pick<Fault, 'kind' | 'rank' | 'seen'> {
  return { kind, rank: 0, ...(seen === undefined ? {} : { seen }) }
}

function outside(session: string, rank: number, seen: string): Omit<Fault, 'sentence'> {
  return {
    kind: 'outside',
    rank,
    seen,
    remedy: `Use ${session} of the operation's context for every statement.`,
  }
}
