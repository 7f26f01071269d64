import type { ServerLinks, ServerReport } from '@verdict/protocol/internal'
import { hasName, heardMs, isNameCut, nameOf } from '@verdict/server'
import { leaderReport, type Observation } from './observation.ts'

/**
 * A link is broken after this silence. It is longer than `heardMs`, because the peers of a server that has stopped do
 * not report at the same moment.
 */
const brokenMs = 5_000

/** One `verdict server`, as it and its peers describe it. */
export interface NetworkServer {
  readonly name: string
  /** The ids of its replicas: two while it replaces a lost store. */
  readonly replicas: readonly string[]
  readonly isVoter: boolean
  /** It has answered, or another server hears it. */
  readonly isRunning: boolean
  /** Absent if it has not answered, or is still starting. */
  readonly links: ServerReport | undefined
}

/** A broken link between two running servers. */
export interface Cut {
  readonly ends: readonly [string, string]
  readonly sinceMs: number
}

/** The servers of a group and the broken links between them. Both lists are empty if no replica reports its links. */
export interface Network {
  readonly servers: readonly NetworkServer[]
  readonly cuts: readonly Cut[]
  /** The name of the leader's server. */
  readonly leader: string | undefined
}

/** Combines what the servers report of each other. */
export function networkOf(observed: Observation): Network {
  const { replicas } = observed
  const reported = replicas.flatMap(({ report }) => report?.server ?? [])
  const members = reported.length === 0 ? [] : replicas
  const servers = [...Map.groupBy(members, ({ replica }) => serverOf(replicas, replica))]
    .map(([name, own]) => ({
      name,
      replicas: own.map(({ replica }) => replica),
      isVoter: own.some(({ isLearner }) => !isLearner),
      isRunning:
        own.some(({ report }) => report !== undefined) ||
        reported.some((links) => (silenceOf(links, name) ?? Infinity) < heardMs),
      links: reported.find((links) => links.name === name),
    }))
    .toSorted((one, other) => one.name.localeCompare(other.name))
  const running = servers.filter(({ isRunning }) => isRunning)
  const cuts = running.flatMap((one, at) =>
    running.slice(at + 1).flatMap((other): Cut[] => {
      const sinceMs = Math.max(silenceBetween(one, other), silenceBetween(other, one))
      return sinceMs < brokenMs ? [] : [{ ends: [one.name, other.name], sinceMs }]
    }),
  )
  const leader = leaderReport(observed)?.replica
  return { servers, cuts, leader: leader && serverOf(replicas, leader) }
}

/**
 * The whole name of a replica, if that is known. Its id has only the end of a long name, so the names that the servers
 * report, or have reported, come first.
 */
export function knownName({ replicas }: Pick<Observation, 'replicas'>, id: string): string | undefined {
  const servers = replicas.flatMap(({ report }) => (report?.server ? [report.server, ...report.server.peers] : []))
  const reported = servers.find(({ name }) => hasName(id, name)) ?? replicas.find(({ replica }) => replica === id)
  return reported?.name ?? (isNameCut(id) ? undefined : nameOf(id))
}

function serverOf(replicas: Observation['replicas'], id: string): string {
  return knownName({ replicas }, id) ?? nameOf(id)
}

/**
 * The name that the operator gave to a replica, or its id while another member has the same name. If only a part of the
 * name is known, the id is marked, because it looks like a name.
 */
export function givenName({ replicas }: Pick<Observation, 'replicas'>, id: string): string {
  const name = knownName({ replicas }, id)
  if (name === undefined) return `${id} (replica id)`
  return replicas.some(({ replica }) => replica !== id && hasName(replica, name)) ? id : name
}

function silenceOf(links: ServerLinks | undefined, peer: string): number | undefined {
  return links?.peers.find(({ name }) => name === peer)?.silentMs
}

/** The time for which the sender was down, or has waited for its disk, does not count. */
function silenceBetween(listener: NetworkServer, sender: NetworkServer): number {
  const { runningMs = Infinity, writingMs = 0 } = sender.links ?? {}
  return Math.min(silenceOf(listener.links, sender.name) ?? 0, runningMs) - writingMs
}

/** The running servers that this server cannot reach. */
export function cutFrom({ cuts }: Pick<Network, 'cuts'>, name: string | undefined): readonly string[] {
  return cuts.flatMap(({ ends: [one, other] }) => (one === name ? [other] : other === name ? [one] : []))
}

/**
 * Whether some server can lead. NATS forwards a message over one link at most, so a leader needs its own links to a
 * majority.
 */
export function canLead(network: Network): boolean {
  const voters = network.servers.filter(({ isVoter }) => isVoter)
  const running = voters.filter(({ isRunning }) => isRunning).map(({ name }) => name)
  return running.some((name) => {
    const lost = cutFrom(network, name)
    return 2 * running.filter((other) => !lost.includes(other)).length > voters.length
  })
}

/** The servers, and the working links, whose failure would leave no server that can lead. */
export function weakPoints(network: Network): {
  readonly servers: readonly string[]
  readonly links: readonly Cut['ends'][]
} {
  const running = network.servers.filter(({ isRunning }) => isRunning).map(({ name }) => name)
  const without = (failed: string): Network => ({
    ...network,
    servers: network.servers.map((server) => (server.name === failed ? { ...server, isRunning: false } : server)),
  })
  const links = running.flatMap((one, at) => running.slice(at + 1).map((other) => [one, other] as const))
  return {
    servers: running.filter((name) => !canLead(without(name))),
    links: links.filter((ends) => !canLead({ ...network, cuts: [...network.cuts, { ends, sinceMs: 0 }] })),
  }
}
