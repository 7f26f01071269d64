// The programs of a race, as data that the generator, the services and the model share.

/** Each service is named after its kind of database. */
export const serviceNames = ['postgres-a', 'postgres-b', 'mariadb', 'mysql'] as const
export type ServiceName = (typeof serviceNames)[number]

export const isPostgres = (service: ServiceName): boolean => service.startsWith('postgres')

/** These lock the same row, so the programs of one race can mix them. */
export const rowGuards = ['for-update', 'update', 'upsert', 'function'] as const
/** These insert the same key. Only the program that succeeds may write, because the others hold no lock. */
export const claimGuards = ['caught-duplicate', 'ignored-duplicate'] as const
/**
 * No statement of these looks like a lock before the data is read. `trigger` and `foreign-key` are plain inserts.
 * `version` reads a version column, which `check-version` compares later. `plain-read` repeats the transaction until it
 * sees that the program before it has committed.
 */
export const hiddenGuards = ['trigger', 'foreign-key', 'version', 'plain-read'] as const
export type Guard = (typeof rowGuards | typeof claimGuards | typeof hiddenGuards)[number] | 'advisory-lock'

/** One statement. `open` and `unrelated-update` begin a branch before the guard, and do not affect the result. */
export type Action =
  (Guard | 'check-version') | ('open' | 'unrelated-update') | ('sum-entries' | 'add-entry' | 'read-cell' | 'write-cell')

export interface Call {
  readonly service: ServiceName
  readonly via: 'operation' | 'route'
  readonly steps: readonly Step[]
}

export type Step = Action | Call

/** One transaction. */
export interface Program {
  /** Its number in the race, from 1. */
  readonly id: number
  readonly owner: ServiceName
  readonly steps: readonly Step[]
  readonly hasLease: boolean
  readonly hasKey: boolean
  /** Whether its callback throws after the last step. */
  readonly throws: boolean
  /** A deferred call to `service`, which records the sum of this program's entries in the service `reads`. */
  readonly job?: { readonly service: ServiceName; readonly reads: ServiceName }
  readonly options: { readonly wait?: 'decided'; readonly waitForCommits?: 'always' }
}

/** Returns a program that only runs its steps, with the default options. */
export function plainProgram(id: number, owner: ServiceName, steps: readonly Step[]): Program {
  return { id, owner, steps, hasLease: false, hasKey: false, throws: false, options: {} }
}

/** Programs that begin at the same time. */
export interface Race {
  readonly programs: readonly Program[]
  /** How long each database delays a commit. */
  readonly delaysMs: Readonly<Partial<Record<ServiceName, number>>>
}

/** The variables of a running program, which travel with its calls. */
export interface Variables {
  readonly program: number
  readonly reads: readonly number[]
  readonly mayWrite: boolean
  /** The version that the program has read. */
  readonly version?: number
  /** Whether the transaction must be rolled back and run again. */
  readonly mustRepeat?: boolean
}

/** The value that a program writes. It depends on all earlier reads, so a stale read also leaves wrong rows. */
export function valueToWrite({ program, reads }: Variables): number {
  return 1 + reads.reduce((hash, read) => (hash * 31 + read) % 9_973, program)
}

export type PlacedAction = readonly [service: ServiceName, action: Action]

/** Lists the statements of some steps in order, each with the service that runs it. */
export function flatten(service: ServiceName, steps: readonly Step[]): PlacedAction[] {
  return steps.flatMap((step) => (typeof step === 'string' ? [[service, step]] : flatten(step.service, step.steps)))
}

function formatSteps(steps: readonly Step[]): string {
  return steps
    .map((step) => (typeof step === 'string' ? step : `${step.service}.${step.via}(${formatSteps(step.steps)})`))
    .join(' ')
}

export function formatProgram({ id, owner, steps, hasLease, hasKey, throws, job, options }: Program): string {
  const traits = [owner, hasLease && 'lease', hasKey && 'key', ...Object.values(options)]
  const body = [formatSteps(steps), job && `${job.service}.job(${job.reads})`, throws && 'throw']
  return `program ${id} (${traits.filter(Boolean).join(', ')}): ${body.filter(Boolean).join(' ')}`
}
