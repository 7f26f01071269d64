import type { StatusReport } from '@verdict/protocol'
import { nameOf } from '@verdict/server'
import { type Finding, gracePeriodMs, list, manualFinishWarning, type SuggestedCommand } from './finding.ts'
import { cutFrom, givenName, knownName, networkOf } from './network.ts'
import type { Observation, ObservedReplica } from './observation.ts'
import { isLeftOver } from './tolerance.ts'

const blockedWithoutLeader =
  'These transactions are blocked, and their rows stay locked. Transactions within a single service continue, unless it has a prepared branch and lacks the option duringOutage.'

const ifMostAreLost =
  'Use `verdict group restore` only if the disks of a majority of the replicas are permanently lost. See docs/operate/backup-and-restore.md.'

/** No replica leads: too few reply, or they are electing. */
export function leaderless(observed: Observation): Finding {
  const { replicas, leaderlessMs } = observed
  const voters = replicas.filter(({ isLearner }) => !isLearner)
  const silent = voters.filter(({ report }) => report === undefined)
  const missing = Math.floor(voters.length / 2) + 1 - (voters.length - silent.length)
  // The first ones that failed did not stop the group.
  const lostMs = silent.map(({ silentMs }) => silentMs ?? Infinity).toSorted((one, other) => one - other)[missing - 1]
  if (lostMs === undefined || lostMs < gracePeriodMs) return withoutLeader(voters, leaderlessMs)
  const names = silent.map(({ replica }) => givenName(observed, replica))
  const [first] = silent
  return {
    key: 'leaderless',
    level: 'act',
    summary: `Transactions across several services cannot commit: ${silent.length} of ${voters.length} replicas do not answer.`,
    ...(Number.isFinite(lostMs) && { sinceMs: lostMs }),
    data: 'Safe. Transactions that were reported as committed stay committed.',
    blocked: blockedWithoutLeader,
    recovery: `Once ${describeMissing(missing, silent.length)}, a leader is elected within a second and transactions continue.`,
    action: `Start ${list(names, missing === silent.length ? 'and' : 'or')}.`,
    ...(first && { command: startReplica(knownName(observed, first.replica), deploymentOf(voters), ifMostAreLost) }),
    warning: `${manualFinishWarning} Do not create a new group either.`,
    manual: 'docs/operate/runbooks/no-leader.md',
  }
}

/** `one of them answers`: of the silent replicas, as many as a majority lacks. */
function describeMissing(missing: number, silent: number): string {
  if (silent === 1) return 'it answers'
  if (missing === silent) return 'all of them answer'
  return missing === 1 ? 'one of them answers' : `${missing} of them answer`
}

/** Most replicas reply and none leads: normal for a moment. */
function withoutLeader(voters: readonly ObservedReplica[], leaderlessMs = 0): Finding {
  const safe = {
    key: 'electing',
    data: 'Safe. Transactions that were reported as committed stay committed.',
    blocked: 'Commits across several services wait, and continue automatically.',
  }
  const lacking = voters.find(({ report }) => report?.lacking !== undefined)
  if (leaderlessMs < gracePeriodMs && lacking === undefined)
    return {
      ...safe,
      level: 'wait',
      summary: 'The replicas are electing a leader.',
      recovery: 'An election takes less than a second.',
      action: 'None.',
    }
  return {
    ...safe,
    level: 'act',
    summary: 'Transactions across several services cannot commit: the replicas cannot elect a leader.',
    ...(leaderlessMs > 0 && { sinceMs: leaderlessMs }),
    blocked: blockedWithoutLeader,
    recovery: 'Once a majority of the replicas can reach each other over NATS, they elect a leader within a second.',
    ...readinessAdvice(voters, lacking ?? voters[0]),
    warning: manualFinishWarning,
    manual: 'docs/operate/runbooks/no-leader.md',
  }
}

/** A replica that runs lacks a permission of NATS, or a connection. It reports the permission itself. */
function readinessAdvice(
  replicas: readonly ObservedReplica[],
  replica: ObservedReplica | undefined,
): Pick<Finding, 'quote' | 'action' | 'command'> {
  const { replica: id = 'a replica', report } = replica ?? {}
  const name = givenName({ replicas }, id)
  if (report?.lacking !== undefined)
    return {
      quote: { by: name, text: report.lacking },
      action: `Grant these NATS permissions to the login of ${name}. The replica then recovers automatically.`,
      command: {
        text: 'verdict group permissions --participants NAMES --clients NAMES --operators NAMES',
        effect:
          'Changes nothing. Prints all users for the NATS configuration. List every service, because a service that you omit gets no login.',
      },
    }
  return {
    action: `Run the readiness check on the machine of ${name}:`,
    command: {
      text: 'curl http://127.0.0.1:8081/readyz?verbose',
      effect: 'Changes nothing. Reports which permission or connection is missing.',
    },
  }
}

/** Replicas that do not reply to this tool, or not to the leader, or that NATS refuses something that they need. */
export function silentReplicas(observed: Observation, leader: StatusReport): readonly Finding[] {
  const { replicas } = observed
  const { silent: silentToLeader = [] } = leader
  const down = replicas.flatMap((each) => {
    const leaderView = silentToLeader.find(({ replica }) => replica === each.replica)
    const silentMs = each.silentMs ?? leaderView?.silentMs
    const isDown = each.report === undefined && (silentMs ?? Infinity) >= gracePeriodMs
    return isDown ? [{ ...each, ...(silentMs !== undefined && { silentMs }), farewell: leaderView?.farewell }] : []
  })
  const cutOff = silentToLeader.filter(({ replica }) =>
    replicas.some((each) => each.replica === replica && each.report),
  )
  const refused = replicas.filter(
    ({ replica, report }) => report?.lacking !== undefined && cutOff.every((each) => each.replica !== replica),
  )
  const voters = replicas.filter(({ isLearner }) => !isLearner).length
  const lost = down.filter(({ isLearner }) => !isLearner).length + cutOff.length
  const blocked =
    Math.floor((voters - 1) / 2) > lost
      ? 'None.'
      : 'None. If one more replica fails, transactions across several services cannot commit.'
  const apart = replicasBehindCuts(observed)
  const isUnexplained = ({ replica }: { readonly replica: string }): boolean => !apart.includes(replica)
  const name = (replica: string): string => givenName(observed, replica)
  return [
    ...down.filter(isUnexplained).map((each) => {
      const finding = silentReplica(each, blocked, observed)
      return !each.isLearner && isLeftOver(observed, each.replica) ? asLeftOver(finding, each.replica) : finding
    }),
    ...cutOff.filter(isUnexplained).map(({ replica, silentMs }) => ({
      key: `cut off ${replica}`,
      level: 'act' as const,
      summary: `${name(leader.replica)} receives no messages from ${name(replica)}, although that replica is running. The group works without it.`,
      sinceMs: silentMs,
      data: 'Safe.',
      blocked,
      recovery: `Once its messages reach ${name(leader.replica)} again, ${name(replica)} catches up.`,
      ...readinessAdvice(
        replicas,
        replicas.find((each) => each.replica === replica),
      ),
    })),
    ...refused.map((each) => ({
      key: `permissions ${each.replica}`,
      level: 'act' as const,
      summary: `${name(each.replica)} lacks a NATS permission.`,
      data: 'Safe.',
      blocked: `Transactions that need this permission are blocked${each.replica === leader.replica ? '' : `, once ${name(each.replica)} leads`}.`,
      recovery: 'None.',
      ...readinessAdvice(replicas, each),
    })),
  ]
}

/** A server that was replaced under a new name keeps its vote. Starting it would be the wrong advice. */
function asLeftOver(silent: Finding, replica: string): Finding {
  return {
    ...silent,
    summary: `${replica} does not answer. It is no longer in --peers, but still counts as a voter.`,
    recovery: 'None, because servers never remove each other.',
    action: `If ${replica} was replaced under a new name, or is no longer needed, remove it:`,
    command: {
      text: `verdict group remove ${replica}`,
      effect: 'Removes this replica from the group at once and permanently. Transactions continue.',
    },
  }
}

/** The replicas whose servers run, but are cut from the leader. */
function replicasBehindCuts(observed: Observation): readonly string[] {
  const network = networkOf(observed)
  const apart = cutFrom(network, network.leader)
  return network.servers.filter(({ name }) => apart.includes(name)).flatMap(({ replicas }) => replicas)
}

/** The servers that are down, in a group that has no leader because of broken links. */
export function downReplicas(observed: Observation): readonly Finding[] {
  return networkOf(observed)
    .servers.filter(({ isRunning }) => !isRunning)
    .flatMap(({ replicas }) => observed.replicas.filter(({ replica }) => replicas.includes(replica)))
    .map((each) => ({
      ...silentReplica({ ...each, farewell: undefined }, blockedWithoutLeader, observed),
      summary: `${givenName(observed, each.replica)} does not answer.`,
    }))
}

/**
 * Why a replica has stopped by itself, by the code of its farewell, and what an operator does before it is started
 * again.
 */
const stops: Readonly<Partial<Record<string, { readonly reason: string; readonly action: string }>>> = {
  full: { reason: 'its store is full', action: 'Raise its `--max-store-size` (VERDICT_MAX_STORE_SIZE).' },
  failed: { reason: 'its disk is full or broken', action: 'Free up disk space, or fix the error in its log.' },
}

/** A store that has lost data must not be used again, because others rely on what it promised. */
const lostStores: ReadonlySet<string | undefined> = new Set(['damaged', 'outdated'])

function silentReplica(
  { replica, isLearner, silentMs, why, farewell }: ObservedReplica & { readonly farewell: string | undefined },
  blocked: string,
  observed: Observation,
): Finding {
  const name = givenName(observed, replica)
  const deployment = deploymentOf(observed.replicas)
  if (why !== undefined)
    return {
      key: `unreadable ${replica}`,
      level: 'act',
      summary: `The answer of ${name} cannot be read.`,
      quote: { by: 'verdict', text: why },
      data: 'Unknown for this replica.',
      blocked: 'None, as long as the other replicas work.',
      recovery: 'None.',
      action: `Check which release ${name} runs, and use the same release of this tool.`,
    }
  const common = {
    key: `silent ${replica}`,
    level: 'wait' as const,
    ...(silentMs !== undefined && { sinceMs: silentMs }),
    data: 'Safe.',
    recovery: `Once ${name} is back, it catches up.`,
    action: deployment.isServer
      ? `If ${name} is running, check its disk and the network to its machine, including the MTU. Otherwise start it.`
      : `Start ${name}.`,
    manual: 'docs/operate/runbooks/replica-silent.md',
    command: startReplica(
      knownName(observed, replica),
      deployment,
      deployment.isServer
        ? 'If its disk is permanently lost, start it with an empty volume, and it joins the group again.'
        : `If its disk is permanently lost, run \`verdict group add ${nameOf(replica)} --folder /var/lib/verdict\`, which prints the next steps.`,
    ),
  }
  if (lostStores.has(farewell))
    return {
      ...common,
      level: 'act',
      summary: `${name} has stopped: its store has lost data. The group works without it.`,
      blocked,
      recovery: 'None.',
      ...(deployment.isServer
        ? {
            action: `Move the content of its volume to another place. Then start the server ${name} with the empty volume.`,
          }
        : {
            action: 'Replace it with a new replica on an empty disk:',
            command: {
              text: `verdict group add ${nameOf(replica)} --help`,
              effect: 'Changes nothing. Explains how to add the replica that will replace the lost one.',
            },
            warning: `Do not restart ${name} on this store or on an empty store.`,
          }),
    }
  if (farewell !== undefined) {
    const { reason, action } = stops[farewell] ?? {
      reason: 'an error occurred',
      action: 'Check its log for the reason.',
    }
    return {
      ...common,
      level: 'act',
      summary: `${name} has stopped: ${reason}. The group works without it.`,
      blocked,
      action: `${action} Then start ${name}.`,
    }
  }
  return isLearner
    ? {
        ...common,
        summary: `${name} does not answer. It has no vote yet.`,
        blocked: 'None.',
        action: `Start ${name}. If you no longer need it, run \`verdict group remove ${replica}\`.`,
      }
    : { ...common, summary: `${name} does not answer. The group works without it.`, blocked }
}

/** How the replicas are run. */
interface Deployment {
  readonly startedBy: string | undefined
  readonly isServer: boolean
}

/** How the replicas that reply are run: probably the silent ones, too. */
function deploymentOf(replicas: readonly ObservedReplica[]): Deployment {
  return {
    startedBy: replicas.find(({ report }) => report?.startedBy !== undefined)?.report?.startedBy,
    isServer: replicas.some(({ report }) => report?.isServer),
  }
}

function startReplica(
  known: string | undefined,
  { startedBy, isServer }: Deployment,
  ifLost: string,
): SuggestedCommand {
  const name = known ?? 'NAME'
  if (startedBy === 'kubernetes')
    return {
      text: `kubectl logs ${name} --previous`,
      effect: `Changes nothing. Shows why the replica stopped. Kubernetes restarts it automatically. ${ifLost}`,
    }
  return {
    text: isServer ? 'systemctl start verdict-server' : `systemctl start verdict-replica@${name}`,
    effect:
      "Run this on the replica's machine. It is safe at any time. " +
      `${startedBy === undefined ? `With Docker Compose: \`docker compose up -d ${name}\`. ` : ''}${ifLost}`,
  }
}
