import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import { lmdb } from '@verdict/lmdb'
import { defineParticipant, type Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { memoryResource } from '@verdict/testing'
import { afterAll, beforeAll, expect, type TestContext, test } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { type NatsServer, startNats } from '../../../infra/servers/nats.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { ReplicaProcess, runReplica, verdict } from '../../../packages/cli/test/replica/replica.ts'
import { startGroup } from './group.ts'

/** A start that fails, says why and what to do, and succeeds unchanged once that is done. */
interface Trouble {
  readonly start: () => Promise<AsyncDisposable>
  /** The first start, where it is not made like the second. */
  readonly fail?: () => Promise<never>
  readonly says: RegExp
  readonly mend: () => Promise<unknown>
}

const resources = new AsyncDisposableStack()
let folder: string
let nats: NatsServer
let database: PostgresServer

beforeAll(async () => {
  const temporary = mkdtempDisposableSync(join(tmpdir(), 'verdict-starting-'))
  resources.defer(() => temporary.remove())
  folder = temporary.path
  nats = resources.use(await startNats())
  database = resources.use(await startPostgres())
})
afterAll(() => resources.disposeAsync())

/** Serves one definition, each time the same. */
function serving(resource: Resource<object>, servers = nats.url): () => Promise<AsyncDisposable> {
  const participant = defineParticipant({ name: 'payments', resource, operations: {} })
  return () => participant.serve({ servers, settings: { drainMs: 10 }, onEvent: () => {} })
}

const stock = (name: string) => lmdb({ path: join(folder, name), durability: 'weak' })

/** A NATS server that is down, and comes up on its port. */
async function natsThatIsDown({ skip }: TestContext): Promise<Pick<Trouble, 'mend'> & { readonly servers: string }> {
  const server = resources.use(await startNats())
  skip(!server.owned, 'NATS_URL names a server that is not ours to kill')
  await server.kill()
  return { servers: server.url, mend: () => server.restart() }
}

/** A NATS server that knows another password, until it is told ours. */
async function natsThatRefuses(): Promise<Pick<Trouble, 'mend'> & { readonly servers: string }> {
  const admitting = (password: string) => `authorization { user: shop, password: ${password} }`
  const server = resources.use(await startConfiguredNats(admitting('another')))
  return { servers: `nats://shop:ours@127.0.0.1:${server.port}`, mend: () => server.reconfigure(admitting('ours')) }
}

async function serveGroup(namespace: string, servers: string): Promise<void> {
  const world = { clock: systemClock, random: systemRandom, bus: await connectNats({ servers, name: 'n1' }) }
  resources.defer(() => world.bus.close())
  const raft = { heartbeatMs: 10, electionTimeoutMinMs: 20, electionTimeoutMaxMs: 40 }
  const coordinator = await startGroup(world, { namespace, raft })
  resources.defer(() => coordinator.stop())
}

const outOfReach = /No connection to NATS at .*(ECONNREFUSED|refused).*\. .*/
const notAdmitted = /the server rejected the user shop .*Check the secret/

// Elsewhere: what NATS does not permit an instance to hear (packages/participant/test/permissions.test.ts); replicas on a store that another
// process has, or without theirs, and those that wait for NATS (services/coordinator/test); what PostgreSQL lacks (packages/postgres/test/starting.test.ts).
const troubles: Readonly<Record<string, (context: TestContext) => Promise<Trouble>>> = {
  async 'a service whose PostgreSQL is down'() {
    await database.kill()
    const start = serving(postgres({ connectionString: database.url }))
    return { start, says: /could not be reached: .*Check that the server is running/, mend: () => database.restart() }
  },
  async 'a service that PostgreSQL does not admit'() {
    const [{ file } = { file: '' }] = await query<{ file: string }>(
      database,
      "select current_setting('hba_file') as file",
    )
    writeFileSync(file, `host all clerk all scram-sha-256\n${readFileSync(file, 'utf8')}`)
    await query(database, "create role clerk login superuser password 'another'")
    await query(database, 'select pg_reload_conf()')
    const start = serving(postgres({ connectionString: database.url.replace('postgres@', 'clerk:ours@') }))
    const mend = () => query(database, "alter role clerk password 'ours'")
    return { start, says: /password authentication failed .*Check the password/, mend }
  },
  async 'a service whose LMDB store another process has'() {
    const program = `
      import { lmdb } from '@verdict/lmdb'
      await lmdb({ path: process.argv[1], durability: 'weak' }).start({ participant: 'payments' })
      console.log('started')
      setInterval(() => {}, 1000)
    `
    const args = ['--conditions=@verdict/source', '--input-type=module', '--eval', program, join(folder, 'held')]
    const other = spawn(process.execPath, args, { cwd: import.meta.dirname, stdio: ['ignore', 'pipe', 'inherit'] })
    await once(other.stdout, 'data')
    const mend = () => {
      other.kill()
      return once(other, 'exit')
    }
    return {
      start: serving(stock('held')),
      says: new RegExp(`in use by process ${other.pid} .*Stop that process first`),
      mend,
    }
  },
  async 'a service whose LMDB store this very process has'() {
    const before = await serving(stock('reloaded'))()
    const says = /already in use by this process.*Pass takeOver: true to serve/
    return { start: serving(stock('reloaded')), says, mend: async () => before[Symbol.asyncDispose]() }
  },
  async 'a service whose LMDB store cannot have its folder'() {
    const inTheWay = join(folder, 'file')
    writeFileSync(inTheWay, '')
    return {
      start: serving(stock('file/store')),
      says: /cannot be opened: ENOTDIR.*Check that this process may write to the directory/,
      mend: async () => rmSync(inTheWay),
    }
  },
  async 'a service whose NATS is down'(context) {
    const { servers, mend } = await natsThatIsDown(context)
    return { start: serving(memoryResource(), servers), says: outOfReach, mend }
  },
  async 'a service that NATS does not admit'() {
    const { servers, mend } = await natsThatRefuses()
    return { start: serving(memoryResource(), servers), says: notAdmitted, mend }
  },
  async 'a client whose NATS is down'(context) {
    const { servers, mend } = await natsThatIsDown(context)
    const start = () => connect({ servers, owner: 'checkout' })
    return { start, says: outOfReach, mend: () => mend().then(() => serveGroup('verdict', servers)) }
  },
  async 'a client that NATS does not admit'() {
    const { servers, mend } = await natsThatRefuses()
    const start = () => connect({ servers, owner: 'checkout' })
    return { start, says: notAdmitted, mend: () => mend().then(() => serveGroup('verdict', servers)) }
  },
  async 'a client whose group is not there when its patience ends'() {
    const namespace = 'late'
    const start = () => connect({ servers: nats.url, owner: 'checkout', namespace, signal: AbortSignal.timeout(1_000) })
    return {
      start,
      says: /group main .*namespace late.*Run `verdict status/,
      mend: () => serveGroup(namespace, nats.url),
    }
  },
  async 'a replica whose manifest is not there'() {
    const { manifest, ...started } = await replica()
    const away = `${manifest}.away`
    renameSync(manifest, away)
    const mend = async () => renameSync(away, manifest)
    return { ...started, says: /manifest\.json cannot be read.*VERDICT_GROUP_FILE/, mend }
  },
  async 'a replica whose port is taken'() {
    const other = createServer().listen(0, '127.0.0.1')
    await once(other, 'listening')
    const { port } = other.address() as AddressInfo
    const mend = () => new Promise((resolve) => other.close(resolve))
    return { ...(await replica({ VERDICT_HTTP_PORT: `${port}` })), says: /cannot listen on .*VERDICT_HTTP_PORT/, mend }
  },
}

/** A new group of one replica, which runs as a process. */
async function replica(more: Readonly<Record<string, string>> = {}) {
  const group = mkdtempSync(join(folder, 'group-'))
  await verdict('group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', group)
  const manifest = join(group, 'manifest.json')
  const environment = {
    VERDICT_REPLICA: 'n1',
    VERDICT_GROUP_FILE: manifest,
    VERDICT_DATA_FOLDER: join(group, 'n1'),
    VERDICT_NATS_URL: nats.url,
    ...more,
  }
  const fail = async () => {
    throw new Error((await runReplica(environment)).err)
  }
  const start = async (): Promise<AsyncDisposable> => {
    const process = new ReplicaProcess(environment)
    resources.defer(() => process.discard())
    await process.start()
    return { [Symbol.asyncDispose]: () => process.discard() }
  }
  return { manifest, fail, start }
}

test.for(Object.entries(troubles))(
  '%s says so, and starts unchanged once that is mended',
  async ([, make], context) => {
    const { start, fail = start, says, mend } = await make(context)
    await expect(fail()).rejects.toThrow(says)
    await mend()
    await using _started = await start()
  },
)
