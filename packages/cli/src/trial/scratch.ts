import { randomBytes } from 'node:crypto'
import type { Resource } from '@verdict/participant'
import { type ParticipantName, participantName } from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import type { Capability, StoreUnderTest } from '@verdict/testing'
import type { Tls } from '../findings/tls.ts'
import type { Leftover } from './report.ts'

/** The command line's options for a trial. */
export interface TrialOptions {
  readonly inPlace?: true
  readonly proxy?: 'session'
  readonly durability?: 'trust-storage'
}

/** The reason for each capability that is missing. */
export type Lacks = Readonly<Partial<Record<Capability, string>>>

/** The database in which one trial runs: a new one, or an empty one that the user has provided. */
export interface Scratch<Session extends object> {
  readonly run: string
  /** How the connection is protected. It is known once `connect` has resolved. */
  readonly tls?: Tls | undefined
  /** How the rules read and write. */
  readonly access: Omit<StoreUnderTest<Session>, 'isShared' | 'instance' | 'crash' | 'dispose'>
  /** Connects without changing anything, and returns the server's product and version. */
  connect(): Promise<string>
  /** Lists what this trial and all ended trials have on the server. It only reads. */
  leftovers(): Promise<readonly Leftover[]>
  /** Creates the database, or claims the empty one. Returns what the server or the role cannot do. */
  create(): Promise<Lacks>
  instance(): Resource<Session>
  /** Rolls back the prepared transactions of this trial, and deletes its rows. */
  clear(): Promise<void>
  remove(leftover: Leftover): Promise<void>
  close(): Promise<void>
}

/** The most branches that any rule needs at once. */
export const capacity = 5

/** The limit for the trial's own statements. Dropping a PostgreSQL database waits for a checkpoint. */
export const statementTimeoutMs = 60_000

/** A slower server counts as unreachable, as it does for a service. */
export const connectTimeoutMs = 5_000

/** Verdict's tables that have rows of participants, without their schema or prefix. */
export const participantTables: readonly string[] = ['branch', 'floor', 'call', 'schedule']

/** Returns the id for a new trial. */
export function newRun(): string {
  return randomBytes(6).toString('hex')
}

/** The name of a trial's database, and of its table. */
export function scratchName(run: string): string {
  return `verdict_trial_${run}`
}

/**
 * The participant of a trial. No service may have this name, because MySQL's prepared transactions belong to no
 * database, and are recovered by name.
 */
export function participantOf(run: string): ParticipantName {
  return participantName(`trial-${run}`)
}

/** Selects the names that belong to a trial. Those are safe in SQL without escaping. */
export function ofTrials<Row extends { readonly name: string }>(
  kind: 'scratch' | 'prepared',
  rows: readonly Row[],
): readonly (Row & { readonly run: string })[] {
  const pattern =
    kind === 'scratch' ? /^verdict_trial_([0-9a-f]{12})$/ : /^verdict(?:-call|-anchor)?_trial-([0-9a-f]{12})_[\w-]+$/
  return rows.flatMap((row) => {
    const run = pattern.exec(row.name)?.[1]
    return run === undefined ? [] : [{ ...row, run }]
  })
}

/**
 * Replaces the database in a URL. The class `URL` would reject some that the drivers accept, such as those of Unix
 * sockets.
 */
export function withDatabase(url: string, database: string): string {
  return url.replace(/^([^/]*\/\/[^/?]*)[^?]*/, `$1/${database}`)
}

/** An error with its remedy. */
export class TrialError extends Error {
  readonly remedy: string

  constructor(message: string, remedy: string) {
    super(message)
    this.remedy = remedy
  }
}

/** The remedy if the trial has no database to run in. */
export function useEmptyDatabase(statements: string): string {
  return `Have an administrator create an empty database (${statements}), put its URL into the variable, and use --in-place.`
}

/** Returns a handler that rethrows an error with its context and remedy. */
export function failWith(what: string, remedy: string): (error: unknown) => never {
  return (error) => {
    throw new TrialError(`${what}: ${messageOf(error)}.`, remedy)
  }
}

/** @throws TrialError if a parameter of the URL or a proxy has led to another database, which may be a service's */
export function checkReached(reached: string | undefined, expected: string, remedy: string): void {
  if (reached !== expected)
    throw new TrialError(`A connection to the database ${expected} has reached ${reached} instead.`, remedy)
}

/** @throws TrialError if the database for `--in-place` has any of these objects */
export function checkEmpty(database: string, objects: readonly unknown[], remedy: string): void {
  if (objects.length > 0)
    throw new TrialError(
      `The database ${database} is not empty, as --in-place requires. Verdict's tables count too, even those of an earlier trial.`,
      remedy,
    )
}

/**
 * Returns the statements that delete a trial's rows from those of Verdict's tables that exist. With `--in-place` these
 * tables are never dropped: a service may have started to use them, and nothing on the server shows that while the
 * service is idle or stopped.
 */
export function deletionsOf(
  run: string,
  prefix: string,
  existing: readonly { readonly name: string }[],
): readonly string[] {
  return participantTables
    .map((table) => `${prefix}${table}`)
    .filter((table) => existing.some(({ name }) => name === table))
    .map((table) => `DELETE FROM ${table} WHERE participant = '${participantOf(run)}'`)
}

/** Describes what a trial with `--in-place` removes. */
export const tablesOfTrial = 'the table and the rows of a trial'
