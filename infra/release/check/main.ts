// The command that checks a release: `npm run test:release -- --help`.

import { execFileSync } from 'node:child_process'
import { randomInt, randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { availableParallelism, homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { type Attempt, appendAttempts, readAttempts } from './attempt-log.ts'
import { type Case, idOf } from './case.ts'
import { candidateCases, longCases } from './cases.ts'
import { noCounts } from './counts.ts'
import { Fingerprints, readTree } from './fingerprint.ts'
import { type Job, planJobs, type Run, runJob } from './jobs.ts'
import { runCommand } from './run-command.ts'
import { shareMachine } from './share-machine.ts'
import { formatTable, haveAllPassed, lastAttemptOf, type Row, statusOf } from './table.ts'

const maxJobMinutes = 40
/** Leaves a search time to start its servers, and to finish its last history or its audit. */
const maxSearchMinutes = 25
/** More would overload the machine when they all stop waiting at the same moment. */
const defaultJobs = 3 * availableParallelism() + 1

const usage = `npm run test:release -- [--long] [NAME ...] [--again] [--jobs N] [--minutes N] [--seed N] [--list | --table] [--each]

Runs the cases of a release candidate's check that have not passed on the files as they are now, and prints a table.
A NAME chooses a part, a group of parts such as "simulate", or the cases whose names begin with it, such as a folder.
The exit code is 0 only if all chosen cases have passed. A command fails after ${maxJobMinutes} minutes.
Every attempt is logged in RELEASE_CHECK_FOLDER. Default: verdict/release-check in XDG_STATE_HOME or ~/.local/state

--long       uses the cases of the long run instead
--again      also runs the cases that have passed
--jobs N     the most cases that run beside each other while processors are idle. Default: ${defaultJobs}
--minutes N  the time for each search of the long run, at most ${maxSearchMinutes}. Less than its default does not count as passed
--seed N     the first seed in the long run. Default: a random one, or the seed of the last attempt if that did not pass
--list       only prints the names of the parts
--table      only prints the table
--each       gives each case its own line in the table`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    long: { type: 'boolean' },
    again: { type: 'boolean' },
    jobs: { type: 'string', default: String(defaultJobs) },
    minutes: { type: 'string' },
    seed: { type: 'string' },
    list: { type: 'boolean' },
    table: { type: 'boolean' },
    each: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})

const git = (...args: readonly string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trim()
const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { readonly version: string }
const stateHome = process.env['XDG_STATE_HOME'] || join(homedir(), '.local', 'state')
const folder = process.env['RELEASE_CHECK_FOLDER'] || join(stateHome, 'verdict', 'release-check')
const log = join(folder, version, values.long ? 'long' : 'candidate', 'attempts.jsonl')
const commit = `${git('rev-parse', '--short=8', 'HEAD')}${git('status', '--porcelain') === '' ? '' : '+'}`
/** The cases are made from these files, so this process records a pass for no others. */
const tree = readTree()
const atStart = new Fingerprints(tree)
const cases = values.long ? longCases(tree) : candidateCases(tree)
const interrupted = new AbortController()

function fail(problem: string): never {
  console.error(`${problem}\n\n${usage}`)
  process.exit(2)
}

function casesNamed(word: string): Case[] {
  const ofParts = cases.filter(({ part }) => part === word || part.startsWith(`${word}-`))
  const found = ofParts.length > 0 ? ofParts : cases.filter((one) => one.name.startsWith(word) || idOf(one) === word)
  return found.length > 0 ? found : fail(`No part or case is called ${word}. --table --each lists them.`)
}

/** The commands are part of it, so that another range of seeds or another option needs a new pass. */
function fingerprintOf({ entries, commands, maySkip }: Case, fingerprints: Fingerprints): string {
  const [first] = commands(1, 1)
  return fingerprints.of(entries, [maySkip, first, ...commands(1, 0)])
}

function readRows(chosen: readonly Case[], fingerprints: Fingerprints): Map<Case, Row> {
  const attempts = readAttempts(log)
  return new Map(
    chosen.map((one) => [
      one,
      { ...one, fingerprint: fingerprintOf(one, fingerprints), attempts: attempts.get(idOf(one)) ?? [] },
    ]),
  )
}

/** A search that has not passed keeps its seed, because other seeds would hide the failure. */
function chooseSeed(one: Case): number {
  const last = readAttempts(log).get(idOf(one))?.at(-1)
  const isFull = (last?.searchMinutes ?? 0) >= (one.searchMinutes ?? 0)
  const kept = last?.state === 'passed' && isFull ? undefined : last?.seed
  return Number(values.seed ?? kept ?? randomInt(10_000_000, 1_000_000_000))
}

/** Returns the cases whose requirements this machine meets, and prints what it lacks for the others. */
function withRequirements(chosen: readonly Case[]): Case[] {
  const missing = [...new Set(chosen.flatMap(({ needs = [] }) => needs))].filter((group) => {
    try {
      const args = [...process.execArgv, join(import.meta.dirname, 'requirements.ts'), group]
      execFileSync(process.execPath, args, { stdio: 'inherit' })
      return false
    } catch {
      process.exitCode = 1
      return true
    }
  })
  return chosen.filter(({ needs = [] }) => !needs.some((group) => missing.includes(group)))
}

async function attempt(job: Job): Promise<void> {
  if (interrupted.signal.aborted) return
  const [first] = job
  const seed = first.usesSeed ? chooseSeed(first) : 0
  const searchMinutes = Number(values.minutes ?? first.searchMinutes ?? 0)
  const startMs = Date.now()
  const output = `${idOf(first).replaceAll(/[^\w.]+/g, '-')}.${startMs}.log`
  const started = job.map(
    (one): Attempt => ({
      id: randomUUID(),
      case: idOf(one),
      state: 'unfinished',
      counts: noCounts,
      minutes: 0,
      commit,
      output,
      fingerprint: fingerprintOf(one, atStart),
      ...(one.usesSeed && { seed }),
      ...(one.searchMinutes !== undefined && { searchMinutes }),
    }),
  )
  appendAttempts(log, started)

  const timeout = AbortSignal.timeout(maxJobMinutes * 60_000)
  const options = { log: join(dirname(log), output), signal: AbortSignal.any([timeout, interrupted.signal]) }
  const run: Run = ({ script, args, env = {} }) =>
    runCommand(['npm', 'run', '--silent', script, '--', ...args.map(String)], { ...options, env })
  const outcomes = await runJob(job, run, seed, searchMinutes)

  const minutes = (Date.now() - startMs) / 60_000 / job.length
  const unsuccessful = timeout.aborted ? 'timed out' : interrupted.signal.aborted ? 'unfinished' : 'failed'
  const now = new Fingerprints(readTree())
  const ended = started.map((start, at): Attempt => {
    const { hasPassed = false, counts = noCounts } = outcomes[at] ?? {}
    const fingerprint = fingerprintOf(job[at] as Case, now) === start.fingerprint ? start.fingerprint : 'changed'
    return { ...start, counts, minutes, fingerprint, state: hasPassed ? 'passed' : unsuccessful }
  })
  appendAttempts(log, ended)
  for (const { case: name, state, fingerprint } of ended) {
    if (state !== 'passed') console.log(`${state.toUpperCase()}: ${name}. See ${options.log}`)
    else
      console.log(
        fingerprint === 'changed' ? `STALE: ${name}. Its files have changed during this run.` : `passed: ${name}`,
      )
  }
}

async function runCases(chosen: readonly Case[]): Promise<void> {
  const rows = readRows(chosen, atStart)
  const due = [...rows].flatMap(([one, row]) => (values.again || statusOf(row) !== 'passed' ? [one] : []))
  const { shared, alone } = planJobs(withRequirements(due), (one) => lastAttemptOf(rows.get(one) as Row)?.minutes)
  console.log(`${due.length} of ${chosen.length} cases have to run. The log is ${log}.`)
  const startMs = Date.now()
  const jobs = shared.map((job) => () => attempt(job))
  await shareMachine(jobs, { least: availableParallelism(), most: Number(values.jobs) })
  for (const job of alone) await attempt(job)
  console.log(`This run took ${((Date.now() - startMs) / 60_000).toFixed(1)} minutes.`)
}

if (values.minutes !== undefined && !(Number(values.minutes) > 0 && Number(values.minutes) <= maxSearchMinutes))
  fail(`--minutes must be above 0, and at most ${maxSearchMinutes}.`)
if (!/^[1-9]\d{0,8}$/.test(values.seed ?? '1')) fail('--seed must be a whole number from 1 to 999999999.')
if (!/^[1-9]\d?$/.test(values.jobs)) fail('--jobs must be a whole number from 1 to 99.')
const chosen = positionals.length === 0 ? cases : [...new Set(positionals.flatMap(casesNamed))]

if (values.help) console.log(usage)
else if (values.list) console.log([...new Set(chosen.map(({ part }) => part))].join('\n'))
else {
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interrupted.abort())
  if (!values.table) await runCases(chosen)
  const rows = [...readRows(chosen, new Fingerprints(readTree())).values()]
  const whole = values.long ? 'The long run' : "The candidate's check"
  console.log(`\n${formatTable(rows, positionals.length === 0 ? whole : 'This selection', values.each)}`)
  if (!haveAllPassed(rows)) process.exitCode = 1
}
