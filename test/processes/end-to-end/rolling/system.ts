import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Cluster } from '../../../../infra/servers/cluster.ts'
import { type Database, Fixture, startDatabases } from '../../../../infra/servers/fixture.ts'
import { nodeCommand, type Process } from '../../../../infra/servers/process.ts'
import { schema } from './bank.ts'
import { NatsCluster } from './nats-cluster.ts'

const banks = ['north', 'south'] as const
const accounts = 100

/**
 * Three replicas, two banks with two instances each, and a cluster of NATS: every process that an operator restarts.
 */
export class System extends Fixture {
  readonly nats: NatsCluster
  readonly #instances: Process[] = []

  private constructor(
    end: AsyncDisposableStack,
    cluster: Cluster,
    databases: Record<string, Database>,
    nats: NatsCluster,
  ) {
    super(end, cluster, databases)
    this.nats = nats
  }

  /** Everything runs until `end` is disposed. */
  static async start(end: AsyncDisposableStack): Promise<System> {
    const logFolder = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-rolling-'))).path
    const opening = `insert into account select n, 0 from generate_series(0, ${accounts}) n`
    const [nats, databases] = await Promise.all([
      NatsCluster.start().then((started) => end.use(started)),
      startDatabases(end, banks, { schema: `${schema} ${opening}` }),
    ])
    const options = { natsUrl: nats.url, folder: join(logFolder, 'group'), logFolder }
    const system = new System(end, end.use(await Cluster.create(['n1', 'n2', 'n3'], options)), databases, nats)
    const command = nodeCommand('test/processes/end-to-end/rolling/serve.ts')
    for (const bank of banks)
      for (const name of [`${bank}-1`, `${bank}-2`]) {
        const instance = await system.createInstance(bank, { name, command, environment: { BANK: bank }, logFolder })
        system.#instances.push(end.adopt(instance, async () => void (await instance.terminate())))
      }
    await Promise.all([system.cluster, ...system.#instances].map((one) => one.start()))
    return system
  }

  /** Restarts one process each, as `systemctl restart` does; resolves when it serves again. */
  get restarts(): readonly (() => Promise<void>)[] {
    return [
      // The next replica is not stopped before this one has caught up.
      ...this.cluster.members.map((member) => () => restart(member.process).then(() => member.ready())),
      ...this.#instances.map((instance) => () => restart(instance)),
      ...this.nats.restarts,
    ]
  }

  /** What both banks have. */
  async query(text: string): Promise<Record<string, unknown>[]> {
    return (await Promise.all(banks.map((bank) => this.database(bank).query(text)))).flat()
  }
}

async function restart(service: Process): Promise<void> {
  const code = await service.terminate()
  if (code !== 0) throw new Error(`${service.name} did not stop gracefully: it ended with ${code}.`)
  await service.start()
}
