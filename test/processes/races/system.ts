// The processes on which races run: one coordinator, three database servers, and two instances of each service.
import { cpSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { DatabaseProxy } from '../../../infra/servers/database-proxy.ts'
import { mariaDbPrograms, mysqlPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { freePorts } from '../../../infra/servers/port.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { type Environment, nodeCommand, Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { comesTrue, until } from '../../../infra/servers/until.ts'
import { copyCurrentRelease } from '../../hosts/release.ts'
import { type Mutant, takeOut } from '../../mutants/mutant.ts'
import { type Database, openDatabase } from './database.ts'
import { isPostgres, type Program, plainProgram, type Race, type ServiceName, serviceNames } from './programs.ts'
import type { Row } from './serial-orders.ts'
import type { InstanceOptions, Outcome } from './service.ts'

/** The folder from which `service.ts` runs, and the variables that it needs there. */
interface Sources {
  readonly folder: string
  readonly env: Environment
}

/** What a race has done. */
export interface Observation {
  /** The outcome of each program, by its number. */
  readonly outcomes: ReadonlyMap<number, Outcome>
  readonly rows: readonly Row[]
  /** What the services have logged meanwhile. */
  readonly log: readonly string[]
}

interface Service {
  readonly name: ServiceName
  /** A direct connection, without the delay. */
  readonly database: Database
  readonly delay: DatabaseProxy
  readonly databaseUrl: string
  readonly ports: readonly number[]
}

const tables = [
  'create table guard (race int primary key, turn int)',
  'create table claim (race int primary key)',
  'create table event (race int)',
  'create table note (race int, foreign key (race) references guard (race))',
  'create table counter (program int primary key, runs int)',
  'insert into counter values (1, 0), (2, 0), (3, 0), (4, 0)',
  'create table cell (race int primary key, program int, amount int)',
  'create table entry (id serial primary key, race int, program int, amount int)',
  'create table report (id serial primary key, race int, program int, amount int)',
]
const observedTables = ['entry', 'cell', 'report', 'counter', 'guard', 'claim'] as const
const takeTurn = 'update guard set turn = turn + 1 where race = id'
const countEvent = 'update guard set turn = turn + 1 where race = new.race'
const postgresSetup = [
  `create function take_turn(id int) returns int language sql as $$ ${takeTurn} returning 1 $$`,
  `create function count_event() returns trigger language plpgsql as $$ begin ${countEvent}; return new; end $$`,
  'create trigger counted after insert on event for each row execute function count_event()',
]
const mysqlSetup = [
  'set global transaction isolation level read committed',
  'set global log_bin_trust_function_creators = 1',
  `create function take_turn(id int) returns int modifies sql data begin ${takeTurn}; return 1; end`,
  `create trigger counted after insert on event for each row ${countEvent}`,
]

/** Whether this machine has all the servers. */
export function canRunRaces(): boolean {
  return canRunServers() && mariaDbPrograms() !== undefined && mysqlPrograms() !== undefined
}

export class System {
  readonly #services: Service[] = []
  readonly #log: string[] = []
  #lastRace = 0

  /** Starts all processes, which run until `end` is disposed. A mutant changes only the services. */
  static async start(end: AsyncDisposableStack, mutant?: Mutant): Promise<System> {
    const system = new System()
    const cluster = end.use(await Cluster.create(['a']))
    const current: Sources = { folder: import.meta.dirname, env: {} }
    const { folder, env } = mutant ? writeMutatedSources(join(cluster.folder, 'mutant'), mutant) : current
    const postgres = end.use(await startPostgres())
    await Promise.all([
      cluster.start(),
      ...serviceNames.map(async (name) => system.#services.push(await prepareService(name, postgres, end))),
    ])
    await Promise.all(
      system.#services.map(async (service) => {
        await system.#startInstances(
          service,
          folder,
          { ...env, VERDICT_NATS_URL: await cluster.addressFor(service.name) },
          end,
        )
      }),
    )
    await system.#warmUp()
    return system
  }

  /** Runs a race on new rows, and waits until its commits are applied and its deferred calls have run. */
  async run({ programs, delaysMs }: Race): Promise<Observation> {
    this.#lastRace += 1
    const race = this.#lastRace
    for (const { name, database, delay } of this.#services) {
      delay.commitDelayMs = delaysMs[name] ?? 0
      await database.query('update counter set runs = 0')
      await database.query(`insert into guard values (${race}, 0)`)
      await database.query(`insert into cell values (${race}, 0, 0)`)
    }
    const outcomes = new Map(
      await Promise.all(programs.map(async (program) => [program.id, await this.#begin(race, program)] as const)),
    )
    const jobs = programs.filter(({ id, job }) => job !== undefined && outcomes.get(id)?.kind === 'committed').length
    // The comparison with the model reports a deferred call that never runs.
    await comesTrue(async () => (await this.#select(race, 'report')).length >= jobs, undefined, 25)
    for (const { name, database } of this.#services) {
      const listPrepared = isPostgres(name) ? 'select gid from pg_prepared_xacts' : 'xa recover'
      await until(async () => (await database.query(listPrepared)).length === 0)
    }
    const rows = await Promise.all(observedTables.map((table) => this.#select(race, table)))
    return { outcomes, rows: rows.flat(), log: this.#log.splice(0) }
  }

  /** Waits until every instance commits. The first calls are also so slow that they would hide a race. */
  async #warmUp(): Promise<void> {
    const programs = [...serviceNames, ...serviceNames].sort().map((owner, index) => {
      const others = serviceNames.filter((service) => service !== owner)
      return plainProgram(
        index + 1,
        owner,
        others.map((service) => ({ service, via: 'route', steps: ['add-entry'] })),
      )
    })
    let failure: Outcome | undefined
    const allCommit = async (): Promise<boolean> => {
      const { outcomes } = await this.run({ programs, delaysMs: {} })
      failure = [...outcomes.values()].find(({ kind }) => kind !== 'committed')
      return failure === undefined
    }
    if (!(await comesTrue(allCommit))) throw new Error(`The services cannot commit: ${JSON.stringify(failure)}`)
  }

  async #begin(race: number, program: Program): Promise<Outcome> {
    const ports = this.#services.find(({ name }) => name === program.owner)?.ports ?? []
    const url = `http://127.0.0.1:${ports[program.id % ports.length]}/programs`
    const response = await fetch(url, { method: 'POST', body: JSON.stringify({ ...program, race }) })
    return response.ok ? ((await response.json()) as Outcome) : { kind: 'failed', message: await response.text() }
  }

  async #select(race: number, table: Row['table']): Promise<Row[]> {
    const text = selectOf(table, race)
    const rows: Row[] = []
    for (const { name, database } of this.#services)
      for (const { program, amount } of await database.query(text))
        rows.push({ service: name, table, program: Number(program), amount: Number(amount) })
    return rows
  }

  async #startInstances(
    { name, databaseUrl, ports }: Service,
    folder: string,
    environment: Environment,
    end: AsyncDisposableStack,
  ): Promise<void> {
    const urls = Object.fromEntries(this.#services.map((each) => [each.name, `http://127.0.0.1:${each.ports[0]}`]))
    const onLine = (line: string): void => void (line === 'listening' || this.#log.push(line))
    for (const port of ports) {
      const options: InstanceOptions = { name, port, databaseUrl, urls }
      const command = [...nodeCommand(join(folder, 'service.ts')), JSON.stringify(options)]
      const instance = new Process({ name, command, environment, ready: /^listening$/, onLine })
      end.defer(() => instance.kill())
      await instance.start()
    }
  }
}

/** Selects the rows that the programs of a race have written. */
function selectOf(table: Row['table'], race: number): string {
  if (table === 'counter') return 'select program, runs as amount from counter where runs > 0'
  if (table === 'guard') return `select 0 as program, turn as amount from guard where race = ${race} and turn > 0`
  if (table === 'claim') return `select 0 as program, 1 as amount from claim where race = ${race}`
  return `select program, amount from ${table} where race = ${race} and program > 0`
}

function writeMutatedSources(root: string, mutant: Mutant): Sources {
  const { env } = copyCurrentRelease(root)
  const { path, mutated } = takeOut(root, mutant)
  writeFileSync(path, mutated)
  const folder = join(root, 'races')
  cpSync(import.meta.dirname, folder, { recursive: true })
  symlinkSync(join(import.meta.dirname, '..', '..', 'node_modules', 'mysql2'), join(root, 'node_modules', 'mysql2'))
  return { folder, env }
}

async function prepareService(
  name: ServiceName,
  postgres: PostgresServer,
  end: AsyncDisposableStack,
): Promise<Service> {
  const url = await createDatabase(name, postgres, end)
  const database = end.use(openDatabase(url))
  for (const text of [...tables, ...(isPostgres(name) ? postgresSetup : mysqlSetup)]) await database.query(text)
  const delay = end.use(new DatabaseProxy())
  return { name, database, delay, databaseUrl: await delay.listen(url), ports: [await freePorts(), await freePorts()] }
}

async function createDatabase(name: ServiceName, postgres: PostgresServer, end: AsyncDisposableStack): Promise<string> {
  if (isPostgres(name)) {
    await query(postgres, `create database "${name}"`)
    return new URL(`/${name}`, postgres.url).href
  }
  const programs = name === 'mysql' ? mysqlPrograms() : mariaDbPrograms()
  if (programs === undefined) throw new Error(`${name} is not installed: see infra/servers/README.md.`)
  return end.adopt(await startMysqlDatabase(programs, 'races'), (server) => server.stop()).url
}
