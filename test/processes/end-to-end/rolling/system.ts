import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type PostgresServer, startPostgres } from '../../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../../infra/servers/process.ts'
import { query } from '../../../../infra/servers/query.ts'
import { until } from '../../../../infra/servers/until.ts'
import { verdict } from '../../../../packages/cli/test/replica/replica.ts'
import { schema } from './bank.ts'
import { NatsCluster } from './nats-cluster.ts'

const banks = ['north', 'south'] as const
const accounts = 100

/** Three replicas, two banks with two instances each, and a cluster of NATS: every process that an operator restarts. */
export class System implements AsyncDisposable {
  readonly nats: NatsCluster
  readonly #replicas: readonly Process[]
  readonly #instances: readonly Process[]
  readonly #database: PostgresServer
  readonly #resources: AsyncDisposableStack

  private constructor(nats: NatsCluster, database: PostgresServer, folder: string, resources: AsyncDisposableStack) {
    this.nats = nats
    this.#database = database
    this.#resources = resources
    const service = (name: string, program: string, own: Readonly<Record<string, string>>): Process => {
      const environment = { VERDICT_NATS_URL: nats.url, ...own }
      const made = new Process({ name, command: nodeCommand(program), environment, logFolder: folder })
      resources.defer(async () => void (await made.terminate()))
      return made
    }
    this.#replicas = ['n1', 'n2', 'n3'].map((name) =>
      service(name, 'services/coordinator/src/main.ts', {
        VERDICT_REPLICA: name,
        VERDICT_GROUP_FILE: join(folder, 'group', 'manifest.json'),
        VERDICT_DATA_FOLDER: join(folder, 'group', name),
        VERDICT_HTTP_PORT: '0',
      }),
    )
    this.#instances = banks.flatMap((bank) =>
      [1, 2].map((nth) =>
        service(`${bank}-${nth}`, 'test/processes/end-to-end/rolling/serve.ts', {
          BANK: bank,
          DATABASE_URL: this.#databaseOf(bank).url,
        }),
      ),
    )
  }

  static async start(): Promise<System> {
    const resources = new AsyncDisposableStack()
    try {
      const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-rolling-'))
      resources.defer(() => folder.remove())
      const group = join(folder.path, 'group')
      const [nats, database] = await Promise.all([
        NatsCluster.start().then((started) => resources.use(started)),
        startPostgres().then((started) => resources.use(started)),
        verdict('group', 'init', '--name', 'main', '--replicas', 'n1,n2,n3', '--folder', group),
      ])
      const system = new System(nats, database, folder.path, resources)
      for (const bank of banks) {
        await query(database, `create database ${bank}`)
        const opening = `insert into account select n, 0 from generate_series(0, ${accounts}) n`
        await query(system.#databaseOf(bank), `${schema} ${opening}`)
      }
      await Promise.all([...system.#replicas, ...system.#instances].map((one) => one.start()))
      return system
    } catch (error) {
      await resources.disposeAsync()
      throw error
    }
  }

  /** Restarts one process each, as `systemctl restart` does; resolves when it serves again. */
  get restarts(): readonly (() => Promise<void>)[] {
    return [
      ...this.#replicas.map((replica) => () => restart(replica)),
      ...this.#instances.map((instance) => () => restart(instance)),
      ...this.nats.restarts,
    ]
  }

  /** What both banks have. */
  async query(text: string): Promise<Record<string, unknown>[]> {
    return (await Promise.all(banks.map((bank) => query(this.#databaseOf(bank), text)))).flat()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#resources.disposeAsync()
  }

  #databaseOf(bank: (typeof banks)[number]): { readonly url: string } {
    return { url: this.#database.url.replace(/postgres$/, bank) }
  }
}

async function restart(service: Process): Promise<void> {
  const code = await service.terminate()
  if (code !== 0) throw new Error(`${service.name} did not stop gracefully: it ended with ${code}.`)
  await service.start()
  // Only a replica has health endpoints: the next one is not stopped before this one has caught up.
  if (service.port > 0) await until(async () => (await fetch(`http://127.0.0.1:${service.port}/readyz`)).ok)
}
