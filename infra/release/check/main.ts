// The command that checks a release: `npm run test:release -- --help`.

import { randomInt } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { type Part, parts } from './parts.ts'
import {
  addCounts,
  changesMark,
  formatTable,
  fullSearchMinutes,
  hasPassed,
  haveAllPassed,
  noCounts,
  type Result,
  type Row,
  statusOf,
} from './results.ts'
import { runCommand } from './run-command.ts'
import { resultsFolder as folder, testedCommit } from './tested-commit.ts'

const maxPartMinutes = 30
/** Leaves a search time to start its servers, and to finish its last history or its audit. */
const maxSearchMinutes = 25

const usage = `npm run test:release -- [PART ...] [--minutes 10] [--seed N] [--missing] [--list | --table]

Runs the named parts, or all, and prints a table of all parts. A prefix such as "simulate" names a group. A part fails after ${maxPartMinutes} minutes.
Different parts can run at the same time. Results and logs are kept in ${folder}/. Commit the results to continue in another clone.
The exit code is 0 only if all named parts have passed on the current commit, without uncommitted changes.

--minutes N  the time for each search, at most ${maxSearchMinutes}. A search of less than ${fullSearchMinutes} minutes does not count as passed
--seed N     the first seed. Default: a random one, or the seed of the part's last run if that did not pass
--missing    leaves out the parts that have passed on this commit
--list       only prints the names of the parts
--table      only prints the table`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string', default: String(fullSearchMinutes) },
    seed: { type: 'string' },
    missing: { type: 'boolean' },
    list: { type: 'boolean' },
    table: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})

function fail(problem: string): never {
  console.error(`${problem}\n\n${usage}`)
  process.exit(2)
}

function partsNamed(word: string): Part[] {
  const found = parts.filter(({ name }) => name === word || name.startsWith(`${word}-`))
  return found.length > 0 ? found : fail(`There is no part ${word}. --list prints the names.`)
}

function readRow({ name, unit }: Part): Row {
  const file = join(folder, `${name}.json`)
  return { name, unit, result: existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Result) : undefined }
}

function save({ name }: Part, result: Result): void {
  const draft = join(folder, `${process.pid}.draft`)
  mkdirSync(folder, { recursive: true })
  writeFileSync(draft, `${JSON.stringify(result, null, 2)}\n`)
  renameSync(draft, join(folder, `${name}.json`))
}

/** A search that has not passed keeps its seed, because other seeds would hide the failure. */
function chooseSeed(part: Part): number {
  const { result } = readRow(part)
  const kept = result?.state === 'passed' ? undefined : result?.seed
  return Number(values.seed ?? kept ?? randomInt(10_000_000, 1_000_000_000))
}

async function runPart(part: Part, interrupted: AbortSignal): Promise<void> {
  const [seed, commit, startMs] = [chooseSeed(part), testedCommit(), Date.now()]
  const log = join(folder, `${part.name}.${commit}.${startMs}.log`)
  const settings = { ...(part.usesSeed && { seed }), ...(part.isTimed && { searchMinutes }) }
  let state: Result['state'] = 'unfinished'
  let counts = noCounts
  save(part, { ...settings, state, counts, commit, minutes: 0 })
  console.log(`${part.name}: started${part.usesSeed ? ` from seed ${seed}` : ''}, log in ${log}`)
  const timeout = AbortSignal.timeout(maxPartMinutes * 60_000)
  const signal = AbortSignal.any([timeout, interrupted])
  for (const { script, args, env = {}, count } of part.commands(seed, searchMinutes)) {
    const command = ['npm', 'run', '--silent', script, '--', ...args.map(String)] as const
    const { exitCode, output } = await runCommand(command, { env, log, signal })
    const found = count(output)
    counts = addCounts(counts, found)
    state = hasPassed(exitCode, found) ? 'passed' : 'failed'
    if (state === 'failed') break
  }
  if (signal.aborted) state = timeout.aborted ? 'timed out' : 'unfinished'
  const tested = testedCommit() === commit ? commit : commit.replace(changesMark, '') + changesMark
  save(part, { ...settings, state, counts, commit: tested, minutes: (Date.now() - startMs) / 60_000 })
  console.log(`${part.name}: ${state}`)
}

const searchMinutes = Number(values.minutes)
if (!(searchMinutes > 0 && searchMinutes <= maxSearchMinutes))
  fail(`--minutes must be above 0, and at most ${maxSearchMinutes}.`)
if (!/^[1-9]\d{0,8}$/.test(values.seed ?? '1')) fail('--seed must be a whole number from 1 to 999999999.')
const chosen = positionals.length === 0 ? parts : [...new Set(positionals.flatMap(partsNamed))]

if (values.help) console.log(usage)
else if (values.list) console.log(chosen.map(({ name }) => name).join('\n'))
else {
  const interrupted = new AbortController()
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interrupted.abort())
  if (testedCommit().endsWith(changesMark)) console.log('There are uncommitted changes, so all results count as stale.')
  for (const part of values.table ? [] : chosen) {
    const isDone = values.missing && statusOf(readRow(part).result, testedCommit()) === 'passed'
    if (!isDone && !interrupted.signal.aborted) await runPart(part, interrupted.signal)
  }
  const commit = testedCommit()
  console.log(`\n${formatTable(parts.map(readRow), commit)}`)
  process.exitCode = haveAllPassed(chosen.map(readRow), commit) ? 0 : 1
}
