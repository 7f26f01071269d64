// Reads from the output of a command what it has checked. Whatever is missing or unclear counts as not passed.

/** What a command has checked: tests, mutants, histories or programs. */
export interface Counts {
  readonly passed: number
  readonly failed: number
  readonly skipped: number
}

export const noCounts: Counts = { passed: 0, failed: 0, skipped: 0 }

export function addCounts(one: Counts, other: Counts): Counts {
  return { passed: one.passed + other.passed, failed: one.failed + other.failed, skipped: one.skipped + other.skipped }
}

/** Whether a command has passed. An exit code of 0 is not enough, because the command may have checked nothing. */
export function hasPassed(exitCode: number | null, { passed, failed, skipped }: Counts, maySkip = false): boolean {
  return exitCode === 0 && passed > 0 && failed === 0 && (maySkip || skipped === 0)
}

function lastNumbers(output: string, pattern: RegExp): number[] {
  const [, ...groups] = [...output.matchAll(pattern)].at(-1) ?? []
  return groups.map((group) => Number(group ?? 0))
}

/** Reads the closing line of the tests. */
export function countTests(output: string): Counts {
  const [passed = 0, failed = 0, skipped = 0] = lastNumbers(
    output,
    /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm,
  )
  return { passed, failed, skipped }
}

/** Reads the line of one test file or folder, among those of a command that has run several. */
export function countPath(output: string, path: string): Counts {
  const lines = output.split('\n').flatMap((line) => (line.startsWith(`${path}: `) ? line.slice(path.length + 2) : []))
  return countTests(lines.join('\n'))
}

/** Reads the line of one scenario on separate hosts. */
export function countScenario(output: string, name: string): Counts {
  const has = (word: string): number => Number(output.includes(`\n${word.padEnd(7)} ${name}: `))
  return { passed: has('ok'), failed: has('FAILED'), skipped: has('skipped') }
}

/** Reads the summary of a simulator, of the races or of the mutants. */
export function countRuns(output: string): Counts {
  const [all = 0, failed = 0] = lastNumbers(output, /^(\d+) (?:histories|races|mutants), (\d+) (?:failed|problems)\b/gm)
  return { passed: Math.max(0, all - failed), failed, skipped: 0 }
}

/** Reads the states that a model has visited. Only the exit code shows a counterexample. */
export function countStates(output: string): Counts {
  const lines = [...output.matchAll(/^(?:together|raft:|paxos:) +(\d+) states/gim)]
  return { ...noCounts, passed: lines.reduce((sum, [, states]) => sum + Number(states), 0) }
}

/**
 * Reads the differential test's line for each pair of server and library. `passes` are the findings that are correct.
 */
export function countPrograms(output: string, passes: readonly string[]): Counts {
  return [...output.matchAll(/^\w+, [^:\n]+: (.+) \([\d.]+ s\)$/gm)]
    .flatMap(([, summary = '']) => [...summary.matchAll(/(\d+) ([^,]+)/g)])
    .map(([, count, finding = '']) => ({
      ...noCounts,
      [passes.includes(finding) ? 'passed' : 'failed']: Number(count),
    }))
    .reduce(addCounts, noCounts)
}

/** Reads the commits of a chaos run. Each kind of fault that the machine cannot cause counts as skipped. */
export function countChaos(output: string): Counts {
  const [passed = 0] = lastNumbers(output, /^Transfers: \d+ begun, (\d+) committed/gm)
  const skipped = [...output.matchAll(/^Not done here:/gm)].length
  return { passed, failed: /^CHAOS SURVIVED\.$/m.test(output) ? 0 : 1, skipped }
}

/** Reads the writes of a chaos run with locks. */
export function countLockedWrites(output: string): Counts {
  const [all = 0, failed = 0] = lastNumbers(output, /^under the lease: (\d+) committed, (\d+) of them lost/gm)
  return { passed: all - failed, failed, skipped: 0 }
}
