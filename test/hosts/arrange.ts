import { comesTrue } from '../../infra/servers/until.ts'
import type { Instance } from './instance.ts'
import type { ServerName } from './layout.ts'
import type { Server } from './server.ts'
import type { Site } from './site.ts'

/**
 * How long a running service may take to move to the leader, which includes its distrust of a server that was silent.
 */
const followMs = 15_000

/** The leader, and the server to which each instance connects first. An instance that is left out chooses by itself. */
export interface Positions {
  readonly leader: ServerName
  readonly orders?: ServerName
  readonly stock?: ServerName
  readonly orders2?: ServerName
  readonly stock2?: ServerName
}

/**
 * Makes a server the leader, and has all instances run. An instance that follows the leader keeps running from scenario
 * to scenario. Any other is started again at its first server, so that a scenario hits the same connections in every
 * run.
 */
export async function arrange(site: Site, positions: Positions): Promise<void> {
  const leader = site.server(positions.leader)
  await makeLeader(site, leader)
  const firstServers: Readonly<Record<string, ServerName | undefined>> = { ...positions }
  await Promise.all(site.instances.map((each) => place(site, each, leader, firstServers[each.host.name])))
  await makeLeader(site, leader) // starting the services can cause an election on a busy machine
}

async function makeLeader(site: Site, leader: Server): Promise<void> {
  let output = ''
  const isLeader = await comesTrue(async () => {
    if ((await leader.status()).role === 'leader') return true
    output = (await site.transferTo(leader)).output
    return false
  })
  if (!isLeader) throw new Error(`The server ${leader.name} did not become the leader:\n${output}`)
}

async function place(site: Site, instance: Instance, leader: Server, first: ServerName | undefined): Promise<void> {
  if (site.layout.hasBalancer) {
    if (!instance.isRunning) await instance.restart()
    return
  }
  const follows = (): Promise<boolean> => comesTrue(() => instance.usesOnly(leader.host), followMs)
  if (instance.isRunning && (await follows())) return
  const hidden = first === undefined ? [] : site.servers.filter(({ name }) => name !== first)
  await instance.restart(hidden.map(({ host }) => host))
  await follows()
}
