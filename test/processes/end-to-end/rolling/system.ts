import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Cluster } from '../../../../infra/servers/cluster.ts'
import { type PostgresServer, startPostgres } from '../../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../../infra/servers/process.ts'
import { query } from '../../../../infra/servers/query.ts'
import { schema } from './bank.ts'
import { NatsCluster } from './nats-cluster.ts'

const banks = ['north', 'south'] as const
const accounts = 100

/**
 * Three replicas, two banks with two instances each, and a cluster of NATS: every process that an operator restarts.
 */
export class System implements AsyncDisposable {
  readonly nats: NatsCluster
  readonly #cluster: Cluster
  readonly #instances: readonly Process[]
  readonly #database: PostgresServer
  readonly #resources: AsyncDisposableStack

  private constructor(
    nats: NatsCluster,
    cluster: Cluster,
    database: PostgresServer,
    folder: string,
    resources: AsyncDisposableStack,
  ) {
    this.nats = nats
    this.#database = database
    this.#resources = resources
    const service = (name: string, program: string, own: Readonly<Record<string, string>>): Process => {
      const environment = { VERDICT_NATS_URL: nats.url, ...own }
      const made = new Process({ name, command: nodeCommand(program), environment, logFolder: folder })
      resources.defer(async () => void (await made.terminate()))
      return made
    }
    this.#cluster = cluster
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
      const [nats, database] = await Promise.all([
        NatsCluster.start().then((started) => resources.use(started)),
        startPostgres().then((started) => resources.use(started)),
      ])
      const options = { natsUrl: nats.url, folder: join(folder.path, 'group'), logFolder: folder.path }
      const cluster = resources.use(await Cluster.create(['n1', 'n2', 'n3'], options))
      const system = new System(nats, cluster, database, folder.path, resources)
      for (const bank of banks) {
        await query(database, `create database ${bank}`)
        const opening = `insert into account select n, 0 from generate_series(0, ${accounts}) n`
        await query(system.#databaseOf(bank), `${schema} ${opening}`)
      }
      await Promise.all([cluster, ...system.#instances].map((one) => one.start()))
      return system
    } catch (error) {
      await resources.disposeAsync()
      throw error
    }
  }

  /** Restarts one process each, as `systemctl restart` does; resolves when it serves again. */
  get restarts(): readonly (() => Promise<void>)[] {
    return [
      // The next replica is not stopped before this one has caught up.
      ...this.#cluster.members.map((member) => () => restart(member.process).then(() => member.ready())),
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
}
