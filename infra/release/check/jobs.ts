// Runs cases. A job is one case, or the cases of a part that share a command.

import { type Case, type Command, idOf } from './case.ts'
import { addCounts, type Counts, hasPassed, noCounts } from './counts.ts'

export type Job = readonly [Case, ...Case[]]

export interface Outcome {
  readonly hasPassed: boolean
  readonly counts: Counts
}

/** Runs a command. The exit code is null if the command was stopped. */
export type Run = (command: Command) => Promise<{ readonly exitCode: number | null; readonly output: string }>

/** A longer batch would lose too much work if the machine is restarted, and could exceed the time limit of a job. */
const maxBatchSize = 40

/**
 * Divides cases into the jobs that run beside each other, and those that run alone. The former start with the longest,
 * so that all processors are busy until the end.
 *
 * @param minutesOf how long a case took last time, if it has run
 */
export function planJobs(
  cases: readonly Case[],
  minutesOf: (one: Case) => number | undefined,
): { readonly shared: readonly Job[]; readonly alone: readonly Job[] } {
  const { 'beside-others': shared = [], ...others } = Object.groupBy(cases, ({ runs = 'beside-others' }) => runs)
  const batches = [...Map.groupBy(others['in-batch'] ?? [], ({ part }) => part).values()].flatMap(inBatches)
  const asJob = (one: Case): Job => [one]
  return {
    shared: shared.toSorted((a, b) => (minutesOf(b) ?? 0) - (minutesOf(a) ?? 0)).map(asJob),
    alone: [...(others.alone ?? []).map(asJob), ...batches],
  }
}

function inBatches([first, ...rest]: readonly Case[]): Job[] {
  if (first === undefined) return []
  return [[first, ...rest.slice(0, maxBatchSize - 1)], ...inBatches(rest.slice(maxBatchSize - 1))]
}

/** Returns the outcome of each case of the job. */
export async function runJob(job: Job, run: Run, seed: number, minutes: number): Promise<Outcome[]> {
  if (job[0].runs === 'in-batch') return runBatch(job, run)
  let counts = noCounts
  for (const command of job[0].commands(seed, minutes)) {
    const { exitCode, output } = await run(command)
    const found = command.count(output)
    counts = addCounts(counts, found)
    if (!hasPassed(exitCode, found, job[0].maySkip)) return [{ hasPassed: false, counts }]
  }
  return [{ hasPassed: counts.passed > 0, counts }]
}

async function runBatch(job: Job, run: Run): Promise<Outcome[]> {
  const first = onlyCommandOf(job[0])
  const { exitCode, output } = await run({ ...first, args: [...first.args, ...job.slice(1).map(({ name }) => name)] })
  const outcomes = job.map((one) => {
    const counts = onlyCommandOf(one).count(output)
    return { counts, hasPassed: hasPassed(0, counts, one.maySkip) }
  })
  // If the command has failed but none of its cases has, the fault could lie in any of them.
  const isExplained = exitCode === 0 || outcomes.some(({ counts }) => counts.failed > 0)
  return outcomes.map((outcome) => ({ ...outcome, hasPassed: outcome.hasPassed && isExplained }))
}

function onlyCommandOf(one: Case): Command {
  const [command, ...others] = one.commands(0, 0)
  if (command?.args.at(-1) === one.name && others.length === 0) return command
  throw new Error(`The case ${idOf(one)} runs in a batch, so it needs one command that ends with its name.`)
}
