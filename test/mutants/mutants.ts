// Removes rules from the sources, one at a time, and checks that a test notices each.
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import type { Catcher, Mutant } from './mutant.ts'
import { type CatchResult, MutantChecker } from './mutant-checker.ts'
import { lists } from './mutant-lists.ts'
import { MutantRunner } from './mutant-runner.ts'
import { divide, groupByFile, selectCatchers } from './mutant-selection.ts'

const usage = `npm run lab -- mutants [LIST] [WORD ...] [--share K/N] [--sample] [--histories H] [--seeds N] [--alone] [--jobs N]

Runs all mutants, those of one list such as "protocol", or those that have all the words, as in "raft image".

--share 2/4    runs the second of four parts
--sample       runs the mutants that are marked for CI
--histories H  "only" runs only the simulators, "none" everything else, and "needed" a simulator only for mutants that have no other catcher
--seeds N      gives each simulator N seeds, to find one that catches a mutant again
--alone        checks each test separately without a mutant, which finds a test that passes only after other tests
--jobs N       runs N mutants at a time`

const { positionals, values } = parseArgs({
  options: {
    share: { type: 'string', default: '1/1' },
    sample: { type: 'boolean', default: false },
    histories: { type: 'string' },
    seeds: { type: 'string' },
    alone: { type: 'boolean', default: false },
    help: { type: 'boolean' },
    // More than there are processors, because tests with servers spend much of their time waiting.
    jobs: { type: 'string', default: `${availableParallelism() + 1}` },
  },
  allowPositionals: true,
})
if (values.help) {
  console.log(usage)
  process.exit(0)
}
const jobs = Number(values.jobs)
if (!(jobs >= 1)) throw new Error(`--jobs must be at least 1, but is "${values.jobs}".`)
const [first = '', ...others] = positionals
const [share = 1, shares = 1] = values.share.split('/').map(Number)
const chosen = lists[first]
const words = chosen === undefined && first !== '' ? [first, ...others] : others
const matching = (chosen === undefined ? Object.values(lists) : [chosen])
  .flatMap((list) => (values.sample ? list.filter(({ isSample }) => isSample) : list))
  .filter(({ fault, package: home }) => words.every((word) => `${home} ${fault}`.includes(word)))
// A simulator may need minutes to find a mutant, so a sample leaves it out if a test catches the mutant too.
const histories = values.histories ?? (values.sample ? 'needed' : 'all')
const mutants = divide(selectCatchers(matching, histories), shares)[share - 1] ?? []

const startedMs = performance.now()
const checker = new MutantChecker(values.alone ? [] : mutants)
const groups = groupByFile(mutants)
const problems: string[] = []
let finished = 0
await Promise.all(Array.from({ length: Math.min(jobs, groups.length) }, runGroups))
for (const problem of problems) console.log(`\n${problem}`)
const seconds = Math.round((performance.now() - startedMs) / 1_000)
console.log(`\n${mutants.length} mutants, ${problems.length} problems, ${seconds} s`)
process.exitCode = problems.length === 0 && mutants.length > 0 ? 0 : 1

async function runGroups(): Promise<void> {
  await using runner = await MutantRunner.open()
  for (let group = groups.shift(); group !== undefined; group = groups.shift())
    for (const mutant of group) await runMutant(runner, mutant)
}

async function runMutant(runner: MutantRunner, mutant: Mutant): Promise<void> {
  const begunMs = performance.now()
  const results: CatchResult[] = []
  try {
    for (const catcher of mutant.caughtBy) results.push(await checker.check(runner, mutant, withSeeds(catcher)))
  } catch (error) {
    results.push({ isCaught: false, note: error instanceof Error ? error.message : String(error) })
  }
  const name = `${mutant.package}: ${mutant.fault}`
  const misses = results.filter(({ isCaught }) => !isCaught)
  problems.push(...misses.map(({ note }) => `${name}\n  ${note}`))
  finished += 1
  const time = ((performance.now() - begunMs) / 1_000).toFixed(1).padStart(6)
  console.log(`${misses.length === 0 ? 'caught' : 'MISSED'} ${time} s  ${finished}/${mutants.length}  ${name}`)
  for (const { note } of results) if (note !== undefined) console.log(note.replaceAll(/^/gm, '    '))
}

function withSeeds(catcher: Catcher): Catcher {
  const { seeds } = values
  return catcher.kind === 'histories' && seeds !== undefined ? { ...catcher, count: Number(seeds) } : catcher
}
