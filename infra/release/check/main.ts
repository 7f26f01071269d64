// The command that checks a release: `npm run test:release -- --help`.

import { randomInt } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { fingerprintOf, readTree, type Tree } from './fingerprint.ts'
import type { Command, Part } from './part.ts'
import { candidateParts, longParts } from './parts.ts'
import {
  addCounts,
  formatTable,
  hasPassed,
  haveAllPassed,
  noCounts,
  type Result,
  type Row,
  statusOf,
} from './results.ts'
import { runCommand } from './run-command.ts'

const maxPartMinutes = 30
/** Leaves a search time to start its servers, and to finish its last history or its audit. */
const maxSearchMinutes = 25

const usage = `npm run test:release -- [--long] [PART ...] [--minutes N] [--seed N] [--missing] [--list | --table]

Runs the named parts of a release candidate's check, or all, and prints a table. A prefix such as "simulate" names a
group. A part fails after ${maxPartMinutes} minutes. Results and logs are kept in .release-check/.
The exit code is 0 only if all named parts have passed on the files as they are now.

--long       uses the parts of the long run instead
--minutes N  the time for each search, at most ${maxSearchMinutes}. A search that is shorter than its default does not count as passed
--seed N     the first seed. Default: a random one, or the seed of the part's last run if that did not pass
--missing    leaves out the parts that have passed on these files
--list       only prints the names of the parts
--table      only prints the table`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    long: { type: 'boolean' },
    minutes: { type: 'string' },
    seed: { type: 'string' },
    missing: { type: 'boolean' },
    list: { type: 'boolean' },
    table: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})

const folder = join('.release-check', values.long ? 'long' : 'candidate')
/** The parts are made from these files, so this process records results for no others. */
const treeAtStart = readTree()
const parts = values.long ? longParts(treeAtStart) : candidateParts(treeAtStart)

function fail(problem: string): never {
  console.error(`${problem}\n\n${usage}`)
  process.exit(2)
}

function partsNamed(word: string): Part[] {
  const found = parts.filter(({ name }) => name === word || name.startsWith(`${word}-`))
  return found.length > 0
    ? found
    : fail(`There is no part ${word}. --list prints the names, and --long has other parts.`)
}

function readRow(part: Part, tree: Tree = treeAtStart): Row {
  const file = join(folder, `${part.name}.json`)
  const result = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Result) : undefined
  return { ...part, fingerprint: fingerprintOf(tree, part.entries), result }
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
  const isFull = (result?.searchMinutes ?? 0) >= (part.searchMinutes ?? 0)
  const kept = result?.state === 'passed' && isFull ? undefined : result?.seed
  return Number(values.seed ?? kept ?? randomInt(10_000_000, 1_000_000_000))
}

/** Checks the part's requirements, and then runs its commands until one fails. */
async function runCommands(
  part: Part,
  commands: Iterable<Command>,
  options: { readonly log: string; readonly signal: AbortSignal },
): Promise<Pick<Result, 'state' | 'counts'>> {
  let counts = noCounts
  if (part.needs !== undefined) {
    const args = [...process.execArgv, join(import.meta.dirname, 'requirements.ts'), ...part.needs]
    const { exitCode, output } = await runCommand([process.execPath, ...args], { ...options, env: {} })
    process.stdout.write(output)
    if (exitCode !== 0) return { state: 'failed', counts }
  }
  for (const { script, args, env = {}, count } of commands) {
    const command = ['npm', 'run', '--silent', script, '--', ...args.map(String)] as const
    const { exitCode, output } = await runCommand(command, { ...options, env })
    const found = count(output)
    counts = addCounts(counts, found)
    if (!hasPassed(exitCode, found, part.maySkip)) return { state: 'failed', counts }
  }
  return { state: counts.passed > 0 ? 'passed' : 'failed', counts }
}

async function runPart(part: Part, interrupted: AbortSignal): Promise<void> {
  const fingerprint = fingerprintOf(treeAtStart, part.entries)
  const hasChanged = (): boolean => fingerprintOf(readTree(), part.entries) !== fingerprint
  if (hasChanged()) return console.log(`${part.name}: not started, because its files have changed during this run`)
  const seed = chooseSeed(part)
  const searchMinutes = Number(values.minutes ?? part.searchMinutes ?? 0)
  const startMs = Date.now()
  const log = join(folder, `${part.name}.${fingerprint}.${startMs}.log`)
  const settings = { ...(part.usesSeed && { seed }), ...(part.searchMinutes !== undefined && { searchMinutes }) }
  save(part, { ...settings, state: 'unfinished', counts: noCounts, fingerprint, minutes: 0 })
  console.log(`${part.name}: started${part.usesSeed ? ` from seed ${seed}` : ''}, log in ${log}`)
  const timeout = AbortSignal.timeout(maxPartMinutes * 60_000)
  const signal = AbortSignal.any([timeout, interrupted])
  let { state, counts } = await runCommands(part, part.commands(seed, searchMinutes), { log, signal })
  if (signal.aborted) state = timeout.aborted ? 'timed out' : 'unfinished'
  const minutes = (Date.now() - startMs) / 60_000
  save(part, { ...settings, state, counts, fingerprint: hasChanged() ? 'changed' : fingerprint, minutes })
  console.log(`${part.name}: ${state}`)
}

if (values.minutes !== undefined && !(Number(values.minutes) > 0 && Number(values.minutes) <= maxSearchMinutes))
  fail(`--minutes must be above 0, and at most ${maxSearchMinutes}.`)
if (!/^[1-9]\d{0,8}$/.test(values.seed ?? '1')) fail('--seed must be a whole number from 1 to 999999999.')
const chosen = positionals.length === 0 ? parts : [...new Set(positionals.flatMap(partsNamed))]

if (values.help) console.log(usage)
else if (values.list) console.log(chosen.map(({ name }) => name).join('\n'))
else {
  const interrupted = new AbortController()
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interrupted.abort())
  for (const part of values.table ? [] : chosen) {
    const isDone = values.missing && statusOf(readRow(part)) === 'passed'
    if (!isDone && !interrupted.signal.aborted) await runPart(part, interrupted.signal)
  }
  const tree = readTree()
  const rows = parts.map((part) => readRow(part, tree))
  console.log(`\n${formatTable(rows, values.long ? 'The long run' : "The candidate's check")}`)
  process.exitCode = haveAllPassed(rows.filter((row) => chosen.some(({ name }) => name === row.name))) ? 0 : 1
}
