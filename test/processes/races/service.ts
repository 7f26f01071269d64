// One instance of a service, which begins programs and runs their steps.
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import { json } from 'node:stream/consumers'
import type { Transaction } from '@verdict/client'
import type { OperationContract } from '@verdict/protocol'
import { type Lease, startService } from 'verdict'
import { openDatabase } from './database.ts'
import {
  type Action,
  isPostgres,
  type Program,
  type ServiceName,
  type Step,
  serviceNames,
  type Variables,
  valueToWrite,
} from './programs.ts'

export interface InstanceOptions {
  readonly name: ServiceName
  readonly port: number
  readonly databaseUrl: string
  /** The address of one instance of each service. */
  readonly urls: Readonly<Record<string, string>>
}

/** The response to `POST /programs`. */
export type Outcome =
  | { readonly kind: 'committed'; readonly id: string; readonly reads: readonly number[] }
  | { readonly kind: 'threw' }
  | { readonly kind: 'failed'; readonly message: string }

interface Work {
  /** The key of all rows of the race. */
  readonly race: number
  readonly steps: readonly Step[]
  readonly variables: Variables
}

type ProgramInRace = Program & Pick<Work, 'race'>

interface Job {
  readonly race: number
  readonly program: number
  readonly reads: ServiceName
}

interface Peer {
  readonly name: string
  readonly operations: { run: OperationContract<Work, Variables>; report: OperationContract<Job, void> }
}

/** These limits are generous, so that a busy machine aborts no program. */
const budgetMs = 60_000
const lockTimeoutMs = 30_000

const { name, port, databaseUrl, urls } = JSON.parse(process.argv[2] ?? '') as InstanceOptions
const { pool, query, change, tryInsert } = openDatabase(databaseUrl)
const plannedError = new Error('The program throws on purpose.')
const repeatError = new Error('Another program was first.')
/** For each race, resolves with its lease when the programs before have ended. */
const nextTurns = new Map<number, Promise<Lease>>()

function statementOf(action: Action, race: number, variables: Variables): string {
  const [program, amount] = [variables.program, valueToWrite(variables)]
  const onConflict = isPostgres(name) ? 'on conflict (race) do update set' : 'on duplicate key update'
  const statements: Record<Action, string> = {
    open: 'select 1',
    'unrelated-update': `update counter set runs = runs + 1 where program = ${program}`,
    'for-update': `select turn from guard where race = ${race} for update`,
    update: `update guard set turn = turn + 1 where race = ${race}`,
    upsert: `insert into guard values (${race}, 0) ${onConflict} turn = guard.turn + 1`,
    function: `select take_turn(${race})`,
    trigger: `insert into event values (${race})`,
    'foreign-key': `insert into note values (${race})`,
    version: `select turn as amount from guard where race = ${race}`,
    'plain-read': `select turn as amount from guard where race = ${race}`,
    'check-version': `update guard set turn = turn + 1 where race = ${race} and turn = ${variables.version}`,
    'advisory-lock': `select pg_advisory_xact_lock(${race})`,
    'caught-duplicate': `insert into claim values (${race})`,
    'ignored-duplicate': isPostgres(name)
      ? `insert into claim values (${race}) on conflict do nothing`
      : `insert ignore into claim values (${race})`,
    'sum-entries': `select amount from entry where race = ${race}`,
    'add-entry': `insert into entry (race, program, amount) values (${race}, ${program}, ${amount})`,
    'read-cell': `select amount from cell where race = ${race}`,
    'write-cell': `update cell set program = ${program}, amount = ${amount} where race = ${race}`,
  }
  return statements[action]
}

async function sumOf(select: string): Promise<number> {
  return (await query(select)).reduce((sum, { amount }) => sum + Number(amount), 0)
}

async function runAction(action: Action, race: number, variables: Variables): Promise<Variables> {
  const text = statementOf(action, race, variables)
  if (action === 'caught-duplicate') return { ...variables, mayWrite: await tryInsert(text) }
  if (action === 'ignored-duplicate') return { ...variables, mayWrite: await change(text) }
  if (action === 'version') return { ...variables, version: await sumOf(text) }
  if (action === 'plain-read') {
    const version = await sumOf(text)
    return { ...variables, version, mustRepeat: version !== variables.program - 1 }
  }
  if (action === 'check-version') return { ...variables, mustRepeat: !(await change(text)) }
  if (action === 'sum-entries' || action === 'read-cell')
    return { ...variables, reads: [...variables.reads, await sumOf(text)] }
  if (variables.mayWrite) await query(text)
  return variables
}

async function request<T>(service: ServiceName, path: string, body?: object): Promise<T> {
  const response = await fetch(`${urls[service]}${path}`, body && { method: 'POST', body: JSON.stringify(body) })
  if (!response.ok) throw new Error(`${service} responded with status ${response.status}: ${await response.text()}`)
  return (await response.json()) as T
}

async function runSteps(
  work: Work,
  call: (service: ServiceName, work: Work) => Promise<Variables>,
): Promise<Variables> {
  let { variables } = work
  for (const step of work.steps) {
    if (variables.mustRepeat) break
    if (typeof step === 'string') variables = await runAction(step, work.race, variables)
    else {
      const inner = { race: work.race, steps: step.steps, variables }
      variables = await (step.via === 'route'
        ? request<Variables>(step.service, '/steps', inner)
        : call(step.service, inner))
    }
  }
  return variables
}

async function runProgram(
  { race, ...program }: ProgramInRace,
  lease?: Lease,
  untilMs = performance.now() + budgetMs,
): Promise<Outcome> {
  const { id, steps, job } = program
  const callback = async (tx: Transaction): Promise<readonly number[]> => {
    const variables = { program: id, reads: [], mayWrite: true }
    const call = (service: ServiceName, work: Work): Promise<Variables> => tx.on<Peer>(service).run(work)
    const { reads, mustRepeat } = await runSteps({ race, steps, variables }, call)
    if (mustRepeat) throw repeatError
    if (job !== undefined) tx.after<Peer>(job.service).report({ race, program: id, reads: job.reads })
    if (program.throws) throw plannedError
    return reads
  }
  try {
    const { value, receipt } = await verdict.transaction(callback, {
      ...program.options,
      ...(lease && { under: lease }),
      idempotencyKey: program.hasKey ? `${race}/${id}` : null,
      budgetMs,
      retry: 'retryable',
    })
    return { kind: 'committed', id: receipt.id, reads: value }
  } catch (error) {
    const is = (thrown: Error): boolean => error === thrown || Object(error).cause === thrown
    if (is(repeatError) && performance.now() < untilMs) return await runProgram({ race, ...program }, lease, untilMs)
    return is(plannedError) ? { kind: 'threw' } : { kind: 'failed', message: String(Object(error).stack ?? error) }
  }
}

/** Programs that meet in this instance run one after another under the same lease, which the last one releases. */
async function runUnderLease(program: ProgramInRace): Promise<Outcome> {
  const { race } = program
  const acquired = nextTurns.get(race) ?? verdict.lock(`races/${race}`, { waitMs: budgetMs })
  const nextTurn = Promise.withResolvers<Lease>()
  nextTurns.set(race, nextTurn.promise)
  const outcome = await acquired.then((lease) => runProgram(program, lease)).finally(() => nextTurn.resolve(acquired))
  if (nextTurns.get(race) === nextTurn.promise) {
    nextTurns.delete(race)
    await (await acquired).release()
  }
  return outcome
}

function sumOfProgram(race: number, program: number): Promise<number> {
  return sumOf(`select amount from entry where race = ${race} and program = ${program}`)
}

async function report({ race, program, reads }: Job): Promise<void> {
  const amount = await (reads === name
    ? sumOfProgram(race, program)
    : request<number>(reads, `/sums/${race}/${program}`))
  await query(`insert into report (race, program, amount) values (${race}, ${program}, ${amount})`)
}

async function route(incoming: IncomingMessage): Promise<unknown> {
  const [, resource, race, program] = String(incoming.url).split('/')
  if (resource === 'sums') return sumOfProgram(Number(race), Number(program))
  const body = await json(incoming)
  if (resource === 'programs') {
    const program = body as ProgramInRace
    return program.hasLease ? runUnderLease(program) : runProgram(program)
  }
  return runSteps(body as Work, (service, work) => verdict.join((tx) => tx.on<Peer>(service).run(work)))
}

// Without a timeout, the server never closes an idle connection just as a client reuses it.
const server = createServer({ keepAliveTimeout: 0 }, (incoming, response) => {
  route(incoming).then(
    (body) => response.end(JSON.stringify(body)),
    (error: unknown) => response.writeHead(500).end(String(error)),
  )
})

const verdict = await startService({
  name,
  database: pool,
  http: server,
  routes: ['POST /steps'],
  callers: serviceNames,
  calls: Object.fromEntries(Object.entries(urls).filter(([service]) => service !== name)),
  connectAtStart: true,
  settings: { lockTimeoutMs },
  operations: {
    run: (work: Work, { on }): Promise<Variables> => runSteps(work, (service, inner) => on<Peer>(service).run(inner)),
    report,
  },
  onEvent(event) {
    if (event.kind === 'failed') console.log(`${name}: ${event.what} failed in ${event.id}: ${String(event.error)}`)
  },
})
await once(server.listen(port, '127.0.0.1'), 'listening')
console.log('listening')
