import type { Counts } from './results.ts'

/** A script of package.json. */
export interface Command {
  readonly script: string
  readonly args: readonly (string | number)[]
  readonly env?: Readonly<Record<string, string>>
  readonly count: (output: string) => Counts
}

/** A piece of the release check that runs independently of the others, and has its own result. */
export interface Part {
  readonly name: string
  /** What its counts mean. */
  readonly unit: string
  /** The test files or the program that it runs, by their paths from the root of the repository. */
  readonly entries: readonly string[]
  /** The groups of `requirements.ts` without which it fails. */
  readonly needs?: readonly ('servers' | 'tools')[]
  /** Whether it has tests that do not apply everywhere. In other parts, a skip means a missing program. */
  readonly maySkip?: boolean
  readonly usesSeed?: boolean
  /** How long it must search. A shorter search can find faults, but does not count as passed. */
  readonly searchMinutes?: number
  /** Each command is requested when the one before has ended. */
  readonly commands: (seed: number, minutes: number) => Iterable<Command>
}
