import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '../../../../infra/servers/cluster.ts'
import { logMessage, nodeCommand, Process } from '../../../../infra/servers/process.ts'
import { memoryOf } from '../../soak/memory.ts'
import { ranOf } from '../common/machine.ts'
import type { Counts, ServiceSettings, Turn } from './service.ts'

export interface Measured extends Readonly<Counts> {
  readonly perSecond: number
  /** The CPU time for each commit, by the name of the process or thread. */
  readonly cpuMs: ReadonlyMap<string, number>
}

export const mainThread = "leader's main thread"

const environment = { NODE_ENV: 'production', NODE_OPTIONS: '--disable-warning=VERDICT_SERVED_TWICE' }

/** Three servers with a caller and two participants. */
export class LoadedGroup {
  readonly cluster: Cluster
  /** The commits since the start. */
  committed = 0
  readonly #services: readonly [caller: Process, ...participants: Process[]]
  #turns = 0

  private constructor(cluster: Cluster, services: readonly [Process, ...Process[]]) {
    this.cluster = cluster
    this.#services = services
  }

  /** Starts the cluster, and services that end with the stack. */
  static async start(
    stack: AsyncDisposableStack,
    cluster: Cluster,
    options: Pick<ServiceSettings, 'instances' | 'oldRowsPerEpoch'>,
  ): Promise<LoadedGroup> {
    await cluster.start()
    const start = async (name: string): Promise<Process> => {
      const settings: ServiceSettings = { name, servers: await cluster.addressFor(name), ...options }
      const command = [...nodeCommand(join(import.meta.dirname, 'service.ts')), JSON.stringify(settings)]
      const service = stack.use(new Process({ name, command, environment, showsErrors: true }))
      await service.start()
      return service
    }
    return new LoadedGroup(cluster, await Promise.all([start('orders'), start('inventory'), start('payments')]))
  }

  async measure(inFlight: number, ms: number): Promise<Measured> {
    const [caller] = this.#services
    const turn: Turn = { number: ++this.#turns, inFlight, ms }
    const pids = await this.#pids()
    const [before, beganMs] = [cpuMsOf(pids), performance.now()]
    caller.writeLine(JSON.stringify(turn))
    const { committed, failed }: Counts = JSON.parse(await caller.line(logMessage(`turn ${turn.number}`)))
    const perSecond = (1_000 * committed) / (performance.now() - beganMs)
    if (committed === 0) throw new Error(`No transaction has committed.\n${this.cluster.logs}`)
    const cpuMs = new Map(
      [...cpuMsOf(pids)].map(([name, used]) => [name, (used - (before.get(name) ?? 0)) / committed]),
    )
    if ((await this.#pids()).get('leader') !== pids.get('leader')) console.log('The leader changed during this turn.')
    this.committed += committed
    return { committed, failed, perSecond, cpuMs }
  }

  /** The resident MiB of each process: its own, and in parentheses with mapped files, which the kernel can evict. */
  async memory(): Promise<ReadonlyMap<string, string>> {
    const describe = (pid: number): string => {
      const allKiB = Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1])
      return `${Math.round(memoryOf(pid) / 2 ** 20)} (${Math.round(allKiB / 1024)})`
    }
    return new Map([...(await this.#pids())].map(([name, pid]) => [name, describe(pid)]))
  }

  async #pids(): Promise<ReadonlyMap<string, number>> {
    const leader = (await this.cluster.leader())?.member
    if (leader === undefined) throw new Error(`The group has no leader.\n${this.cluster.logs}`)
    const pids = new Map<string, number>()
    for (const [index, member] of [leader, ...this.cluster.members.filter((each) => each !== leader)].entries()) {
      const role = index === 0 ? 'leader' : `follower ${index}`
      pids.set(role, member.process.runningPid)
      if (member.natsPid !== undefined) pids.set(`NATS of ${role}`, member.natsPid)
    }
    for (const { name, runningPid } of this.#services) pids.set(name, runningPid)
    return pids
  }
}

function cpuMsOf(pids: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
  const used = new Map<string, number>()
  for (const [name, pid] of pids) {
    if (name === 'leader') used.set(mainThread, ranOf(pid, [String(pid)]).ns / 1e6)
    used.set(name, ranOf(pid).ns / 1e6)
  }
  return used
}
