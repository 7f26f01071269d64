/**
 * Removes rules from the sources, one at a time, and checks that a test notices each. `npm run mutants` runs all lists, `npm run mutants -- protocol` one
 * list, and `npm run mutants -- raft snapshot` the mutants with these words. `--share 2/4` runs every fourth one, and `--sample SEED` a few of each list.
 */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { describe, type Mutant } from './mutant.ts'
import { lists, sampleOf } from './mutant-lists.ts'
import { MutantRunner } from './mutant-runner.ts'

const { positionals, values } = parseArgs({
  options: { share: { type: 'string', default: '1/1' }, sample: { type: 'string' } },
  allowPositionals: true,
})
const [first = '', ...others] = positionals
const [share = 1, shares = 1] = values.share.split('/').map(Number)
const chosen = lists[first]
const words = chosen === undefined && first !== '' ? [first, ...others] : others
const mutants = (chosen === undefined ? Object.values(lists) : [chosen])
  .flatMap((list) =>
    values.sample === undefined ? list : sampleOf(list, Number(values.sample)).map(withQuickCatchers),
  )
  .filter(({ fault, package: home }) => words.every((word) => `${home} ${fault}`.includes(word)))
  .filter((_, index) => index % shares === share - 1)
const startedMs = performance.now()
const problems = await run()
for (const problem of problems) console.log(`\n${problem}`)
const seconds = Math.round((performance.now() - startedMs) / 1_000)
console.log(`\n${mutants.length} mutants, ${problems.length} problems, ${seconds} s`)
process.exitCode = problems.length === 0 && mutants.length > 0 ? 0 : 1

/** A simulator may need minutes to find a mutant, so a sample leaves it out if a test catches the mutant too. */
function withQuickCatchers(mutant: Mutant): Mutant {
  const quick = mutant.caughtBy.filter(({ kind }) => kind !== 'histories')
  return quick.length === 0 ? mutant : { ...mutant, caughtBy: quick }
}

async function run(): Promise<readonly string[]> {
  // A test that fails without a mutant would catch every mutant. The histories and the searches are not checked, because `npm test` runs them.
  const tests = mutants.flatMap(({ caughtBy }) => caughtBy).filter((catcher) => catcher.kind === 'test')
  const checks = [...Map.groupBy(tests, ({ file }) => file)]
  const tasks = [
    ...checks.map(
      ([file, named]) =>
        (runner: MutantRunner) =>
          runner.checkTests(file, named),
    ),
    ...mutants.map((mutant) => (runner: MutantRunner) => catchOne(runner, mutant)),
  ]
  const found: string[] = []
  const work = async (): Promise<void> => {
    await using runner = await MutantRunner.open()
    for (let task = tasks.shift(); task !== undefined; task = tasks.shift()) found.push(...(await task(runner)))
  }
  await Promise.all(Array.from({ length: Math.min(availableParallelism(), mutants.length) }, work))
  return found
}

async function catchOne(runner: MutantRunner, mutant: Mutant): Promise<readonly string[]> {
  const { fault, package: home, caughtBy } = mutant
  const begunMs = performance.now()
  try {
    const missed: string[] = []
    let note = ''
    await runner.without(mutant, async () => {
      for (const catcher of caughtBy) {
        const { failed, hasTimedOut, output } = await runner.run(catcher)
        if (hasTimedOut) note = ' (by a timeout)'
        // A replacement that uses an unknown name fails every test, and so proves nothing.
        const unknownName = /ReferenceError: .*|SyntaxError: Private field .*/.exec(output)?.[0]
        if (unknownName !== undefined) missed.push(`is outdated: ${unknownName}`)
        else if (!failed) missed.push(`is not noticed by ${describe(catcher)}`)
      }
    })
    const seconds = ((performance.now() - begunMs) / 1_000).toFixed(1)
    console.log(`${missed.length === 0 ? 'caught' : 'MISSED'} ${seconds.padStart(6)} s  ${home}: ${fault}${note}`)
    return missed.map((problem) => `${home}: ${fault}\n  ${problem}`)
  } catch (error) {
    console.log(`ERROR            ${home}: ${fault}`)
    return [`${fault}: ${error instanceof Error ? error.message : String(error)}`]
  }
}
