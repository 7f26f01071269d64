import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { whyNoNatsServer } from '../../../../infra/servers/nats.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { postgresPrograms } from '../../../../infra/servers/postgres.ts'
import { type Environment, Process } from '../../../../infra/servers/process.ts'
import { npmPackage } from '../../../../infra/servers/programs.ts'
import { comesTrue } from '../../../../infra/servers/until.ts'
import { outputOf } from '../../../../infra/servers/verdict.ts'
import { enterSandbox } from '../../chaos/sandbox.ts'
import { UsageError } from '../common/options.ts'

export const restateVersion = '1.8.1'

/** A record is flushed on two of the three nodes before it counts, as in Raft, and two nodes apply the log. */
const replication = 2

/** The settings that save Restate work without making it less durable. */
const fastest = {
  // The default of 24 is meant for many cores. One partition has the largest batches, and needs no hop from the
  // ingress.
  'default-num-partitions': 1,
  'default-journal-retention': '0s',
  'disable-prometheus': true,
  'rocksdb-perf-level': 'disable',
  'worker.storage.rocksdb-disable-statistics': true,
  'log-server.rocksdb-disable-statistics': true,
  'networking.disable-compression': true,
  'admin.disable-web-ui': true,
  'log-filter': 'warn',
}

interface Installation {
  readonly server: string
  readonly restatectl: string
  readonly sdk: string
}

interface Node {
  readonly name: string
  readonly port: number
  readonly adminPort: number
  readonly ingressPort: number
}

/**
 * Installs everything, and then starts this program again in a network namespace that has only the loopback interface.
 * A node asks GitHub for the latest release whenever it starts, and no setting turns that off.
 * @throws UsageError if this machine does not permit the namespace
 */
export function installAndIsolate(): Installation {
  const program = (name: string, version: string): string =>
    join(npmPackage(`@restatedev/${name}-linux-${process.arch}`, version), 'bin', name)
  const installation = {
    server: program('restate-server', restateVersion),
    restatectl: program('restatectl', '1.7.12'),
    sdk: npmPackage('@restatedev/restate-sdk', '1.18.4'),
  }
  postgresPrograms()
  whyNoNatsServer()
  const { hindrance } = enterSandbox()
  if (hindrance !== undefined) throw new UsageError(`The row restate needs a network namespace, but ${hindrance}.`)
  return installation
}

/** Three nodes of Restate, each with all roles. */
export class RestateCluster {
  /** The ids of the processes, by name. */
  readonly pids: Map<string, number> = new Map()
  readonly #installation: Installation = installAndIsolate()
  readonly #nodes: Node[] = []
  #entry: Node | undefined

  /** Starts a cluster that ends with the stack, and waits until it is replicated. */
  static async start(stack: AsyncDisposableStack, folder: string): Promise<RestateCluster> {
    const cluster = new RestateCluster()
    for (const name of ['n1', 'n2', 'n3'])
      cluster.#nodes.push({ name, port: await freePort(), adminPort: await freePort(), ingressPort: await freePort() })
    for (const node of cluster.#nodes) {
      const { name, runningPid } = stack.use(cluster.#spawn(node, folder))
      cluster.pids.set(name, runningPid)
    }
    cluster.#entry = await cluster.checkReplication()
    return cluster
  }

  /** The variables for the service and the customers, who send their orders straight to the leader's node. */
  get environment(): Environment {
    const modules = join(this.#installation.sdk, '..', '..')
    return { NODE_PATH: modules, RESTATE_LOGGING: 'WARN', RESTATE_URL: urlOf(this.#entry?.ingressPort) }
  }

  async register(serviceUrl: string): Promise<void> {
    const response = await fetch(`${urlOf(this.#entry?.adminPort)}/deployments`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ uri: serviceUrl }),
    })
    if (!response.ok) throw new Error(`Restate has refused the service: ${await response.text()}`)
  }

  /**
   * Waits until all nodes store the metadata and the log, and every partition has a follower that has caught up.
   * @returns the node that leads the first partition
   */
  async checkReplication(): Promise<Node | undefined> {
    let state = ''
    let leader: string | undefined
    const isReplicated = async (): Promise<boolean> => {
      const nodes = await this.#query(`select name, gen_node_id from nodes where metadata_server_state = 'member'`)
      const logs = await this.#query(
        'select distinct on (log_id) replication, nodeset from logs order by log_id, segment_index desc',
      )
      const partitions = await this.#query(`
        select count(*) as copies, min(leader) as leader, max(applied_log_lsn) - min(applied_log_lsn) as lag
        from partition_state where replay_status = 'active' and leader is not null
        group by partition_id order by partition_id`)
      state = JSON.stringify({ nodes, logs, partitions })
      leader = nodes.find((node) => node['gen_node_id'] === partitions[0]?.['leader'])?.['name']
      return (
        nodes.length === this.#nodes.length &&
        [logs, partitions].every(({ length }) => length === fastest['default-num-partitions']) &&
        logs.every((log) => log['replication'] === `{node: ${replication}}`) &&
        logs.every((log) => log['nodeset']?.split(',').length === nodes.length) &&
        partitions.every(({ copies, lag }) => Number(copies) === replication && Number(lag) === 0) &&
        leader !== undefined
      )
    }
    const remember = (error: unknown): boolean => {
      state = String(error)
      return false
    }
    if (!(await comesTrue(() => isReplicated().catch(remember), undefined, 1_000)))
      throw new Error(`Restate is not replicated: ${state}`)
    return this.#nodes.find(({ name }) => name === leader)
  }

  async #query(sql: string): Promise<readonly Readonly<Record<string, string>>[]> {
    const command = [this.#installation.restatectl, '--address', urlOf(this.#nodes[0]?.port), 'sql', '--json', sql]
    return JSON.parse(await outputOf(command, {}))
  }

  #spawn({ name, port, adminPort, ingressPort }: Node, folder: string): Process {
    const settings = {
      'node-name': name,
      'base-dir': join(folder, 'restate'),
      'disable-telemetry': true,
      'listen-mode': 'tcp',
      'bind-ip': '127.0.0.1',
      'bind-port': port,
      'advertised-host': '127.0.0.1',
      'admin.bind-address': `127.0.0.1:${adminPort}`,
      'ingress.bind-address': `127.0.0.1:${ingressPort}`,
      'metadata-client.addresses': this.#nodes.map((node) => urlOf(node.port)),
      'auto-provision': name === this.#nodes[0]?.name,
      'default-replication': replication,
      ...fastest,
    }
    const file = join(folder, `${name}.toml`)
    const lines = Object.entries(settings).map(([key, value]) => `${key} = ${JSON.stringify(value)}\n`)
    writeFileSync(file, lines.join(''))
    const command = [this.#installation.server, '--config-file', file]
    return new Process({ name: `coordinator-${name}`, command, logFolder: folder }).spawn()
  }
}

function urlOf(port: number | undefined): string {
  return `http://127.0.0.1:${port}`
}
