import type { Counts } from './counts.ts'

/** A script of package.json. */
export interface Command {
  readonly script: string
  readonly args: readonly (string | number)[]
  readonly env?: Readonly<Record<string, string>>
  readonly count: (output: string) => Counts
}

/** The smallest piece of the release check that has its own result, such as a test file or a range of seeds. */
export interface Case {
  /** The group of similar cases to which it belongs. */
  readonly part: string
  /** Unique within its part. */
  readonly name: string
  /** The test files or the program that it runs, by their paths from the root of the repository. */
  readonly entries: readonly string[]
  /** The groups of `requirements.ts` without which it fails. */
  readonly needs?: readonly ('servers' | 'tools')[]
  /** Whether it has tests that do not apply everywhere. In other cases, a skip means a missing program. */
  readonly maySkip?: boolean
  /**
   * How it shares the machine.
   * - `beside-others` (the default): it needs about one processor.
   * - `alone`: it bounds real time, or uses all processors.
   * - `in-batch`: the cases of its part run in one command, which is alone. Each has one command, whose last argument
   *   is its name.
   */
  readonly runs?: 'beside-others' | 'alone' | 'in-batch'
  /** Whether it starts from a fresh seed. Only the long run has such cases. */
  readonly usesSeed?: boolean
  /** How long it must search. A shorter search can find faults, but does not count as passed. */
  readonly searchMinutes?: number
  /** Each command is requested when the one before has ended. */
  readonly commands: (seed: number, minutes: number) => Iterable<Command>
}

/** The name of a case in the log and in the table. */
export function idOf({ part, name }: Pick<Case, 'part' | 'name'>): string {
  return `${part} ${name}`
}
