// The command for any seeds of the races. README.md explains the test.
import { parseArgs } from 'node:util'
import { checkRaces, failuresOf, seedRange } from './check.ts'
import { generateRace, generateSlowRace } from './generator.ts'
import type { Race } from './programs.ts'
import { System } from './system.ts'

const usage = `npm run lab -- races [--seeds 100] [--from 1] [--verbose]

Races generated programs on PostgreSQL, MariaDB and MySQL, and exits with 1 unless their results match a serial order.

--seeds    the number of races, each of which takes about a second
--from     the first seed
--verbose  prints every race, and not only the failures
`

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '100' },
    from: { type: 'string', default: '1' },
    verbose: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

async function run(seeds: readonly number[]): Promise<void> {
  await using end = new AsyncDisposableStack()
  const system = await System.start(end)
  const raceOf = (seed: number): Race => (seed % 10 === 0 ? generateSlowRace(seed) : generateRace(seed))
  const findings = await checkRaces(system, seeds, raceOf)
  const failures = failuresOf(findings)
  for (const text of values.verbose ? findings.map((finding) => finding.text) : failures) console.log(text)
  console.log(`${findings.length} races, ${failures.length} failed`)
  if (failures.length > 0) process.exitCode = 1
}

if (values.help) console.log(usage)
else if (/^\d+$/.test(values.from) && /^[1-9]\d*$/.test(values.seeds))
  await run(seedRange(Number(values.from), Number(values.seeds)))
else {
  console.error(`--from and --seeds must be whole numbers, and --seeds must be 1 or more.\n\n${usage}`)
  process.exitCode = 2
}
