// Findings about broken links: between two servers, and between a service and a server.
import type { ReachReport } from '@verdict/protocol/internal'
import { type Finding, list, manualFinishWarning } from './finding.ts'
import { canLead, cutFrom, type Network, networkOf, weakPoints } from './network.ts'
import type { Observation } from './observation.ts'

/**
 * Services may not have noticed yet that a server is back, if it has run for less. They probe every 8 s, and a client's
 * report counts for 15 s.
 */
const noticedMs = 30_000

/** A server that loses 15% on its links reports about half of that, because its local traffic counts too. */
const minLossPercent = 3

const common = { data: 'Safe.', manual: 'docs/operate/runbooks/broken-link.md' } as const

/**
 * Returns the findings about broken links, the one that stops commits first.
 * @param hasSymptoms whether services do not answer or transactions fail in a way that a broken link between servers
 *   can cause
 */
export function linkFindings(observed: Observation, hasSymptoms: boolean): readonly Finding[] {
  const network = networkOf(observed)
  const ofServices = reachesOf(observed).flatMap(([name, reach]) => serviceLink(network, name, reach))
  const found = [...largePackets(observed, network), ...packetLoss(network), ...ofServices]
  const distinct = [...new Map(found.map((finding) => [finding.key, finding])).values()]
  if (network.cuts.length === 0) return distinct
  const isAffected = hasSymptoms || distinct.some(({ level }) => level === 'act')
  return [...distinct, serversApart(network, describeImpact(observed, network, isAffected), isAffected)].toSorted(
    (one, other) => Number(other.level === 'act') - Number(one.level === 'act'),
  )
}

/**
 * Turns a finding about a service into one that blames the network. The finding about the link carries the urgency
 * instead.
 */
export function asLinkSymptom(finding: Finding, summary: string = finding.summary): Finding {
  const { command: _command, ...symptom } = finding
  return {
    ...symptom,
    summary,
    level: 'wait',
    isUnknown: true,
    isLinkSymptom: true,
    recovery: 'If the broken link is the cause, this ends once the link works again.',
    action: 'Repair the link between the servers first. Check the service only if this finding remains.',
    manual: common.manual,
  }
}

const moveLeader = 'If it leads, move the leadership with `verdict group transfer ID` until that is fixed.'

/**
 * Both ends of a bad link resend packets. If all servers do, the leader is the suspect, because most traffic is its
 * own.
 */
function packetLoss({ servers, leader }: Network): readonly Finding[] {
  const lossy = servers
    .map(({ name, links }) => ({ name, percent: links?.resentPercent ?? 0 }))
    .filter(({ percent }) => percent >= minLossPercent)
    .toSorted((one, other) => other.percent - one.percent)
  const suspect = lossy.length === servers.length ? leader : lossy[0]?.name
  if (suspect === undefined || lossy.length === 0) return []
  const shares = lossy.map(({ name, percent }) => `${percent}% on ${name}`).join(', ')
  return [
    {
      ...common,
      key: 'packet loss',
      level: 'notice', // the counters include other programs on the machine
      summary: `The network of the server ${suspect} seems to lose packets (TCP has resent ${shares}).`,
      blocked: 'Transactions may be slow, or exceed their budget.',
      action: `Check the network interface of ${suspect}, and its links to the other servers and the services. ${moveLeader}`,
    },
  ]
}

/** A leader that is only busy may fail to send its long report too, but does not lose a link. */
function largePackets({ survey }: Observation, network: Network): readonly Finding[] {
  const { leader } = network
  if (survey !== undefined || cutFrom(network, leader).length === 0) return []
  return [
    {
      ...common,
      key: 'large packets',
      level: 'act',
      summary: `The network of the server ${leader} may drop large packets: its short report has arrived, but not its long one.`,
      blocked: 'Transactions with large messages may fail, and delay the others.',
      action: `Check the MTU of ${leader} and of the routes to it. ${moveLeader}`,
    },
  ]
}

function serversApart(network: Network, impact: string, isAffected: boolean): Finding {
  const isStopped = !canLead(network)
  const outlook = isStopped
    ? 'Transactions across several services cannot commit, because no server reaches a majority.'
    : `${impact} ${describeNextFailure(network)}`
  return {
    ...common,
    key: 'servers apart',
    level: isStopped || isAffected || cutFrom(network, network.leader).length > 0 ? 'act' : 'wait',
    summary: describeCuts(network),
    sinceMs: Math.max(...network.cuts.map(({ sinceMs }) => sinceMs)),
    blocked: outlook,
    showsImpact: true,
    recovery: 'The servers reconnect and catch up once the link works again.',
    action:
      'These servers are running, so do not replace them. Check the firewall, the routing, the MTU and the DNS between their machines. ' +
      'Servers connect to each other on the port after that for services, which is 4223 by default.',
    ...(isStopped && { warning: manualFinishWarning }),
  }
}

/** Begins with the server that has lost the most links, so that a server that is cut off takes one sentence. */
function describeCuts({ servers, cuts }: Pick<Network, 'servers' | 'cuts'>): string {
  const [worst] = servers
    .map(({ name }) => ({ name, lost: cutFrom({ cuts }, name) }))
    .toSorted((one, other) => other.lost.length - one.lost.length)
  if (worst === undefined || worst.lost.length === 0) return ''
  const { name, lost } = worst
  const sentence =
    lost.length === 1
      ? `The servers ${name} and ${lost.join()} cannot reach each other.`
      : `The server ${name} is cut off from ${list(lost, 'and')}.`
  return `${sentence} ${describeCuts({ servers, cuts: cuts.filter(({ ends }) => !ends.includes(name)) })}`.trim()
}

function describeImpact({ instances = [] }: Observation, { leader }: Network, isAffected: boolean): string {
  if (leader === undefined) return 'Commits wait until a leader is elected.'
  if (isAffected) return 'Transactions may fail because of this, as the other findings show.'
  const staying = [
    ...new Set(instances.filter(({ reach }) => !reach?.hearsLeader).map(({ participant }) => participant)),
  ]
  return staying.length === 0
    ? 'Commits are not affected.'
    : `Transactions with ${list(staying, 'or')} may fail, because only services with a token avoid a broken link.`
}

function describeNextFailure(network: Network): string {
  const { servers, links } = weakPoints(network)
  const failures = [...servers, ...links.map(([one, other]) => `the link between ${one} and ${other}`)]
  return failures.length === 0
    ? 'The group would survive the failure of one more server or link.'
    : `If ${list(failures, 'or')} fails too, transactions across several services cannot commit.`
}

/** What instances and clients have reported, each with the name of its service. */
function reachesOf({ instances = [], replicas }: Observation): readonly (readonly [string, ReachReport])[] {
  return [
    ...instances.flatMap(({ participant, reach }) => (reach ? [[participant, reach] as const] : [])),
    ...replicas.flatMap(({ report }) => report?.clientReaches ?? []).map((reach) => [reach.owner, reach] as const),
  ]
}

function serviceLink(network: Network, service: string, reach: ReachReport): readonly Finding[] {
  const { server, hearsLeader, unreachable } = reach
  const reached = [...new Set([server ?? [], reach.reached].flat())].toSorted()
  const lost = lostServers(network, reached, unreachable)
  if (lost.length === 0) return []
  const action = `The service is running, so do not restart it. Check the firewall, the routing and the DNS from its machine to ${list(unreachable, 'and')}.`
  const apart = cutFrom(network, network.leader)
  if (!hearsLeader && reached.length > 0 && reached.every((name) => apart.includes(name)))
    return [
      {
        ...common,
        key: `stranded ${service}`,
        level: 'act',
        summary: `The ${service} service reaches only ${describeServers(reached)}, which cannot reach the leader ${network.leader}.`,
        blocked: `Transactions across several services cannot commit if they need ${service}, unless it has another instance that reaches the leader.`,
        showsImpact: true,
        recovery: 'Commits continue once one of these links works again.',
        action,
        warning: manualFinishWarning,
      },
    ]
  const outlook =
    reached.length > 1
      ? 'It would still reach a server after one more failure.'
      : `If ${reached[0] ?? 'its server'} fails too, or loses its link to the leader, transactions with ${service} fail.`
  return [
    {
      ...common,
      key: `link ${service} ${lost.join(' ')}`,
      level: 'wait',
      summary: `The ${service} service cannot reach ${describeServers(lost)}.`,
      blocked: `${hearsLeader ? 'Commits are not affected.' : 'Its commits may wait, because it hears no leader.'} ${outlook}`,
      showsImpact: true,
      recovery: 'The service notices within seconds when the link works again.',
      action,
    },
  ]
}

/**
 * The servers that a service cannot reach although they run. If its token does not list all servers, only their
 * addresses are known.
 */
function lostServers(
  { servers }: Network,
  reached: readonly string[],
  addresses: readonly string[],
): readonly string[] {
  const missing = servers.filter(({ name }) => !reached.includes(name))
  const running = missing.filter(({ isRunning, links }) => isRunning && (links?.runningMs ?? Infinity) >= noticedMs)
  if (missing.length <= addresses.length) return running.map(({ name }) => name)
  return running.length === missing.length ? addresses : []
}

function describeServers(names: readonly string[]): string {
  return `the ${names.length === 1 ? 'server' : 'servers'} ${list(names, 'and')}`
}
