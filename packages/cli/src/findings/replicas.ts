import type { StatusReport } from '@verdict/protocol'
import { nameOf } from '../replica/replica-id.ts'
import { blinkMs, type Finding, list, neverByHand, type SuggestedCommand } from './finding.ts'
import type { Observation, ObservedReplica } from './observation.ts'

const blockedWithoutLeader =
  'These transactions, and the rows that they have locked. Transactions of one service alone go on.'

const ifMostAreLost =
  'Only if the disks of most replicas are lost for good: `verdict group restore`, as docs/operate/monitoring.md says.'

/** No replica leads: too few reply, or they are electing. */
export function leaderless({ replicas, leaderlessMs }: Observation): Finding {
  const voters = replicas.filter(({ isLearner }) => !isLearner)
  const silent = voters.filter(({ report }) => report === undefined)
  const missing = Math.floor(voters.length / 2) + 1 - (voters.length - silent.length)
  // The first ones that failed did not stop the group.
  const lostMs = silent.map(({ silentMs }) => silentMs ?? Infinity).toSorted((one, other) => one - other)[missing - 1]
  if (lostMs === undefined || lostMs < blinkMs) return withoutLeader(voters, leaderlessMs)
  const [first] = silent
  return {
    key: 'leaderless',
    level: 'act',
    sentence: `Transactions over several services cannot commit: ${silent.length} of ${voters.length} replicas do not answer.`,
    ...(Number.isFinite(lostMs) && { sinceMs: lostMs }),
    data: 'Safe. What was reported as committed stays committed.',
    blocked: blockedWithoutLeader,
    itself: `Once ${describeMissing(missing, silent.length)}, a leader is elected within a second and everything goes on.`,
    you: `Start ${list(
      silent.map(({ replica }) => replica),
      missing === silent.length ? 'and' : 'or',
    )}.`,
    ...(first && { command: startReplica(first.replica, supervisorOf(voters), ifMostAreLost) }),
    never: `${neverByHand} Do not make a new group either.`,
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
    data: 'Safe. What was reported as committed stays committed.',
    blocked: 'Commits over several services wait, and go on by themselves.',
  }
  const lacking = voters.find(({ report }) => report?.lacking !== undefined)
  if (leaderlessMs < blinkMs && lacking === undefined)
    return {
      ...safe,
      level: 'wait',
      sentence: 'The replicas are electing a leader.',
      itself: 'It takes less than a second.',
      you: 'Nothing.',
    }
  return {
    ...safe,
    level: 'act',
    sentence: 'Transactions over several services cannot commit: the replicas elect no leader.',
    ...(leaderlessMs > 0 && { sinceMs: leaderlessMs }),
    blocked: blockedWithoutLeader,
    itself: 'Once most replicas reach each other over NATS, one of them leads within a second.',
    ...seeReadiness(lacking ?? voters[0]),
    never: neverByHand,
    manual: 'docs/operate/runbooks/no-leader.md',
  }
}

/** A replica that runs lacks a permission of NATS, or a connection. It reports the permission itself. */
function seeReadiness(replica: ObservedReplica | undefined): Pick<Finding, 'said' | 'you' | 'command'> {
  const { replica: name = 'a replica', report } = replica ?? {}
  if (report?.lacking !== undefined)
    return {
      said: { by: name, text: report.lacking },
      you: `Give the login of ${name} these permissions of NATS. It then goes on by itself.`,
      command: {
        text: 'verdict group permissions --participants NAMES --clients NAMES --operators NAMES',
        effect:
          'Changes nothing. Prints all users for the configuration of NATS: name every service, or its login is missing there.',
      },
    }
  return {
    you: `See what ${name} lacks, on its machine:`,
    command: {
      text: 'curl http://127.0.0.1:8081/readyz?verbose',
      effect: 'Changes nothing. Names the permission or the connection that is missing.',
    },
  }
}

/** Replicas that do not reply to this tool, or not to the leader, or that NATS refuses something that they need. */
export function silentReplicas({ replicas }: Observation, leader: StatusReport): readonly Finding[] {
  const { silent: unheard = [] } = leader
  const away = replicas.flatMap((each) => {
    const known = unheard.find(({ replica }) => replica === each.replica)
    const silentMs = each.silentMs ?? known?.silentMs
    const isAway = each.report === undefined && (silentMs ?? Infinity) >= blinkMs
    return isAway ? [{ ...each, ...(silentMs !== undefined && { silentMs }), farewell: known?.farewell }] : []
  })
  const cutOff = unheard.filter(({ replica }) => replicas.some((each) => each.replica === replica && each.report))
  const refused = replicas.filter(
    ({ replica, report }) => report?.lacking !== undefined && cutOff.every((each) => each.replica !== replica),
  )
  const voters = replicas.filter(({ isLearner }) => !isLearner).length
  const lost = away.filter(({ isLearner }) => !isLearner).length + cutOff.length
  const blocked =
    Math.floor((voters - 1) / 2) > lost
      ? 'Nothing.'
      : 'Nothing. If one more replica fails, transactions over several services cannot commit.'
  return [
    ...away.map((each) => silentReplica(each, blocked, supervisorOf(replicas))),
    ...cutOff.map(({ replica, silentMs }) => ({
      key: `cut off ${replica}`,
      level: 'act' as const,
      sentence: `${leader.replica} does not hear ${replica}, though it runs. The group works without it.`,
      sinceMs: silentMs,
      data: 'Safe.',
      blocked,
      itself: `Once ${leader.replica} hears ${replica}, that copies what it has missed.`,
      ...seeReadiness(replicas.find((each) => each.replica === replica)),
    })),
    ...refused.map((each) => ({
      key: `permissions ${each.replica}`,
      level: 'act' as const,
      sentence: `${each.replica} lacks a permission of NATS.`,
      data: 'Safe.',
      blocked: `Transactions that need it${each.replica === leader.replica ? '' : `, once ${each.replica} leads`}.`,
      itself: 'Nothing.',
      ...seeReadiness(each),
    })),
  ]
}

/** Why a replica has stopped by itself, by the code of its farewell, and what an operator does before it is started again. */
const stops: Readonly<Partial<Record<string, { readonly what: string; readonly you: string }>>> = {
  full: { what: 'its store is full', you: 'Raise its `--max-store-size` (VERDICT_MAX_STORE_SIZE).' },
  failed: { what: 'its disk is full or broken', you: 'Make room on it, or repair what its log names.' },
}

/** A store that has lost data must not be used again, because others rely on what it promised. */
const lostStores: ReadonlySet<string | undefined> = new Set(['damaged', 'outdated'])

function silentReplica(
  { replica, isLearner, silentMs, why, farewell }: ObservedReplica & { readonly farewell: string | undefined },
  blocked: string,
  startedBy: string | undefined,
): Finding {
  if (why !== undefined)
    return {
      key: `unreadable ${replica}`,
      level: 'act',
      sentence: `The answer of ${replica} cannot be read.`,
      said: { by: 'verdict', text: why },
      data: 'Not known of this replica.',
      blocked: 'Nothing, as long as the others work.',
      itself: 'Nothing.',
      you: `See which release ${replica} runs, and use this tool in the same one.`,
    }
  const common = {
    key: `silent ${replica}`,
    level: 'wait' as const,
    ...(silentMs !== undefined && { sinceMs: silentMs }),
    data: 'Safe.',
    itself: `Once ${replica} is back, it copies what it has missed.`,
    you: `Start ${replica}.`,
    manual: 'docs/operate/runbooks/replica-silent.md',
    command: startReplica(
      replica,
      startedBy,
      `If its disk is lost for good: \`verdict group add ${nameOf(replica)} --folder /var/lib/verdict\` says what to do next.`,
    ),
  }
  if (lostStores.has(farewell))
    return {
      ...common,
      level: 'act',
      sentence: `${replica} has stopped: its store has lost data. The group works without it.`,
      blocked,
      itself: 'Nothing.',
      you: `Let another replica take its place, on an empty disk:`,
      command: {
        text: `verdict group add ${nameOf(replica)} --help`,
        effect: 'Changes nothing. Says how a replica is added, and then takes the place of the lost one.',
      },
      never: `Do not start ${replica} on this store again, nor on an empty one.`,
    }
  if (farewell !== undefined) {
    const { what, you } = stops[farewell] ?? { what: 'it met an error', you: 'Its log has the reason.' }
    return {
      ...common,
      level: 'act',
      sentence: `${replica} has stopped: ${what}. The group works without it.`,
      blocked,
      you: `${you} Then start ${replica}.`,
    }
  }
  return isLearner
    ? {
        ...common,
        sentence: `${replica} does not answer. It has no vote yet.`,
        blocked: 'Nothing.',
        you: `Start ${replica}. If it is no longer wanted: \`verdict group remove ${replica}\`.`,
      }
    : { ...common, sentence: `${replica} does not answer. The group works without it.`, blocked }
}

/** What starts the replicas that reply: probably the silent ones, too. */
function supervisorOf(replicas: readonly ObservedReplica[]): string | undefined {
  return replicas.find(({ report }) => report?.startedBy !== undefined)?.report?.startedBy
}

function startReplica(replica: string, startedBy: string | undefined, ifLost: string): SuggestedCommand {
  const name = nameOf(replica)
  if (startedBy === 'kubernetes')
    return {
      text: `kubectl logs ${name} --previous`,
      effect: `Changes nothing. Says why it has stopped: Kubernetes starts it again by itself. ${ifLost}`,
    }
  return {
    text: `systemctl start verdict-replica@${name}`,
    effect: `Safe at any time, on its own machine. ${startedBy === undefined ? `With Docker Compose: \`docker compose up -d ${name}\`. ` : ''}${ifLost}`,
  }
}
