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
import { replicaEnvironment, replicaProcess } from '../../../infra/servers/verdict.ts'
import { runReplica, verdict } from '../../../packages/cli/test/replica/replica.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'

/** A start that fails with the cause and the remedy, and succeeds unchanged after the fix. */
interface Trouble {
  readonly start: () => Promise<AsyncDisposable>
  /** The first start, where it is not made like the second. */
  readonly fail?: () => Promise<never>
  readonly message: RegExp
  readonly fix: () => Promise<unknown>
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
async function natsThatIsDown({ skip }: TestContext): Promise<Pick<Trouble, 'fix'> & { readonly servers: string }> {
  const server = resources.use(await startNats())
  skip(!server.owned, 'NATS_URL names a server that is not ours to kill')
  await server.kill()
  return { servers: server.url, fix: () => server.restart() }
}

/** A NATS server that expects another password until it is reconfigured. */
async function natsThatRefuses(): Promise<Pick<Trouble, 'fix'> & { readonly servers: string }> {
  const admitting = (password: string) => `authorization { user: shop, password: ${password} }`
  const server = resources.use(await startConfiguredNats(admitting('another')))
  return { servers: `nats://shop:ours@127.0.0.1:${server.port}`, fix: () => server.reconfigure(admitting('ours')) }
}

async function serveGroup(namespace: string, servers: string): Promise<void> {
  const world = { clock: systemClock, random: systemRandom, bus: await connectNats({ servers, name: 'n1' }) }
  resources.defer(() => world.bus.close())
  const raft = { heartbeatMs: 10, electionTimeoutMinMs: 20, electionTimeoutMaxMs: 40 }
  const coordinator = await startMemoryReplica(world, { namespace, raft })
  resources.defer(() => coordinator.stop())
}

const outOfReach = /No connection to NATS at .*(ECONNREFUSED|refused).*\. .*/
const notAdmitted = /the server rejected the user shop .*Check the secret/

// Tested elsewhere: subscriptions that NATS denies to an instance
// (packages/participant/test/permissions.integration.test.ts); replicas on a store that another process has, or without
// theirs, and those that wait for NATS (packages/cli/test/replica); what PostgreSQL lacks
// (packages/postgres/test/starting.integration.test.ts).
const troubles: Readonly<Record<string, (context: TestContext) => Promise<Trouble>>> = {
  async 'a service whose PostgreSQL is down'() {
    await database.kill()
    const start = serving(postgres({ connectionString: database.url }))
    return { start, message: /could not be reached: .*Check that the server is running/, fix: () => database.restart() }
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
    const fix = () => query(database, "alter role clerk password 'ours'")
    return { start, message: /password authentication failed .*Check the password/, fix }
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
    const fix = () => {
      other.kill()
      return once(other, 'exit')
    }
    return {
      start: serving(stock('held')),
      message: new RegExp(`in use by process ${other.pid} .*Stop that process first`),
      fix,
    }
  },
  async 'a service whose LMDB store this very process has'() {
    const before = await serving(stock('reloaded'))()
    const message = /already in use by this process.*Pass the option takeOver: true/
    return { start: serving(stock('reloaded')), message, fix: async () => before[Symbol.asyncDispose]() }
  },
  async 'a service whose LMDB store cannot have its folder'() {
    const inTheWay = join(folder, 'file')
    writeFileSync(inTheWay, '')
    return {
      start: serving(stock('file/store')),
      message: /cannot be opened: EEXIST.*mkdir '.*file'.*Check that this process may write to the directory/,
      fix: async () => rmSync(inTheWay),
    }
  },
  async 'a service whose NATS is down'(context) {
    const { servers, fix } = await natsThatIsDown(context)
    return { start: serving(memoryResource(), servers), message: outOfReach, fix }
  },
  async 'a service that NATS does not admit'() {
    const { servers, fix } = await natsThatRefuses()
    return { start: serving(memoryResource(), servers), message: notAdmitted, fix }
  },
  async 'a client whose NATS is down'(context) {
    const { servers, fix } = await natsThatIsDown(context)
    const start = () => connect({ servers, owner: 'checkout' })
    return { start, message: outOfReach, fix: () => fix().then(() => serveGroup('verdict', servers)) }
  },
  async 'a client that NATS does not admit'() {
    const { servers, fix } = await natsThatRefuses()
    const start = () => connect({ servers, owner: 'checkout' })
    return { start, message: notAdmitted, fix: () => fix().then(() => serveGroup('verdict', servers)) }
  },
  async 'a client whose group is not there when its patience ends'() {
    const namespace = 'late'
    const start = () => connect({ servers: nats.url, owner: 'checkout', namespace, signal: AbortSignal.timeout(1_000) })
    return {
      start,
      message: /group main .*namespace late.*`verdict status/,
      fix: () => serveGroup(namespace, nats.url),
    }
  },
  async 'a replica whose manifest is not there'() {
    const { manifest, ...started } = await replica()
    const away = `${manifest}.away`
    renameSync(manifest, away)
    const fix = async () => renameSync(away, manifest)
    return { ...started, message: /manifest\.json cannot be read.*VERDICT_GROUP_FILE/, fix }
  },
  async 'a replica whose port is taken'() {
    const other = createServer().listen(0, '127.0.0.1')
    await once(other, 'listening')
    const { port } = other.address() as AddressInfo
    const fix = () => new Promise((resolve) => other.close(resolve))
    return {
      ...(await replica({ VERDICT_HTTP_PORT: `${port}` })),
      message: /cannot listen on .*VERDICT_HTTP_PORT/,
      fix,
    }
  },
}

/** A new group of one replica, which runs as a process. */
async function replica(more: Readonly<Record<string, string>> = {}) {
  const group = mkdtempSync(join(folder, 'group-'))
  await verdict('group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', group)
  const manifest = join(group, 'manifest.json')
  const environment = { ...replicaEnvironment(group, 'n1'), VERDICT_NATS_URL: nats.url, ...more }
  const fail = async () => {
    throw new Error((await runReplica(environment)).err)
  }
  const start = async (): Promise<AsyncDisposable> => {
    const process = resources.use(replicaProcess(environment))
    await process.start()
    return process
  }
  return { manifest, fail, start }
}

test.for(Object.entries(troubles))(
  '%s reports the problem, and starts unchanged once it is fixed',
  async ([, make], context) => {
    const { start, fail = start, message, fix } = await make(context)
    await expect(fail()).rejects.toThrow(message)
    await fix()
    await using _started = await start()
  },
)
