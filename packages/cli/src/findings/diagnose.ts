import type { StatusReport } from '@verdict/protocol'
import { backupFindings } from './backups.ts'
import { checks } from './checks.ts'
import { commitFindings, requireCommits } from './commits.ts'
import { count, type Finding, gracePeriodMs, type Level, lateMs, manualFinishWarning } from './finding.ts'
import { asLinkSymptom, linkFindings } from './links.ts'
import { canLead, networkOf } from './network.ts'
import { leaderReport, type Observation, type Unreachable } from './observation.ts'
import { downReplicas, leaderless, silentReplicas } from './replicas.ts'
import { failingTransactions, lockTimeouts, serviceFindings, servicesOf } from './services.ts'
import { waitingCheck } from './store-checks.ts'
import { refusedStores } from './stores.ts'
import { missingVotes } from './tolerance.ts'
import { failedCalls, hazards, lateOutcomes, lateVotes, stuck, unaccounted, unknownCalls } from './transactions.ts'

const weights: Readonly<Record<Level, number>> = { act: 0, wait: 1, notice: 2, well: 3 }

/**
 * Returns the findings about a group and its services, the most severe first. There is always at least one. `verdict status`, `verdict doctor` and the
 * console all show this diagnosis.
 */
export function diagnose(observed: Observation): readonly [Finding, ...Finding[]] {
  const [worst, ...others] = findingsOf(observed).toSorted((one, other) => weights[one.level] - weights[other.level])
  return worst === undefined ? [requireCommits(healthyFinding(observed), observed)] : [worst, ...others]
}

function findingsOf(observed: Observation): readonly Finding[] {
  if (observed.unreachable !== undefined) return [unreachableFinding(observed.unreachable)]
  const leader = leaderReport(observed)
  if (leader === undefined) return leaderlessFindings(observed)
  const found = [
    ...hazards(leader, observed.atMs),
    ...unaccounted(leader),
    ...stuck(leader),
    ...refusedStores(leader),
    ...serviceFindings(observed),
    ...lockTimeouts(observed),
    ...failedCalls(observed),
    ...unknownCalls(observed),
    ...lateOutcomes(leader, observed.atMs),
    ...lateVotes(leader),
    ...silentReplicas(observed, leader),
    ...missingVotes(observed),
    ...failingTransactions(observed),
    ...commitFindings(observed),
    ...backupFindings(observed),
  ]
  const explained = blameLinks(found)
  return [
    ...linkFindings(
      observed,
      explained.some(({ isLinkSymptom }) => isLinkSymptom),
    ),
    ...causesFirst(explained, observed),
    ...checkFindings(observed).filter(({ key }) => found.every(({ checkKey }) => checkKey !== key)),
  ]
}

/** If broken links prevent an election, the advice to wait for it would mislead. */
function leaderlessFindings(observed: Observation): readonly Finding[] {
  const network = networkOf(observed)
  if (network.cuts.length === 0) return [leaderless(observed)]
  const links = linkFindings(observed, false)
  return canLead(network) ? [leaderless(observed), ...links] : [...links, ...downReplicas(observed)]
}

/** Outcomes and votes are late if their service is behind a broken link. */
function blameLinks(findings: readonly Finding[]): readonly Finding[] {
  const behindLinks = findings.filter(({ isLinkSymptom }) => isLinkSymptom).flatMap(({ services = [] }) => services)
  return findings.map((finding) =>
    finding.isSymptom && finding.services?.some((name) => behindLinks.includes(name))
      ? asLinkSymptom(finding)
      : finding,
  )
}

/** Moves symptoms behind their cause, and replaces their advice. Ending a session that waits for a standby, for example, would do harm. */
function causesFirst(findings: readonly Finding[], { instances = [] }: Observation): readonly Finding[] {
  const broken = instances.filter(({ condition }) => condition?.findings.some(({ severity }) => severity === 'error'))
  const isExplained = ({ isSymptom, services = [] }: Finding): boolean =>
    isSymptom === true && broken.some(({ participant }) => services.includes(participant))
  const symptoms = findings.filter(isExplained).map((finding) => {
    const { command: _command, ...symptom } = finding
    return {
      ...symptom,
      action: `Fix the database of ${symptom.services?.join()} first, which has failed the health check.`,
    }
  })
  return [...findings.filter((finding) => !isExplained(finding)), ...symptoms]
}

/** The findings of checks that need an operator, or that concern work that is waiting. The others are advice, which only `verdict doctor` lists. */
function checkFindings(observed: Observation): readonly Finding[] {
  return checks.flatMap(({ name, run }) =>
    (run(observed) ?? [])
      .filter(({ level }) => level === 'act' || name === waitingCheck.name)
      .map((finding) => ({ ...finding, checkKey: finding.key })),
  )
}

function healthyFinding(observed: Observation): Finding {
  const leader = leaderReport(observed) as StatusReport // without one there is a finding
  const waits = leader.underway + leader.unsettled
  const voters = observed.replicas.filter(({ isLearner }) => !isLearner).length
  const spare = Math.floor((voters - 1) / 2)
  const safety =
    voters === 1
      ? 'It is the only replica, so nothing can be decided while it is down.'
      : `Any ${spare} of the ${voters} replicas may fail.`
  return {
    key: 'well',
    level: 'well',
    summary: 'All is well.',
    data: `Safe. ${describeServices(observed)}`,
    blocked:
      waits === 0
        ? 'None.'
        : `Nothing has been blocked for longer than ${lateMs / 1_000} s. ${count(waits, 'transaction')} in progress.`,
    recovery: `${leader.replica} leads. ${spare === 0 && voters > 1 ? 'Both replicas are needed.' : safety}`,
    action: 'None.',
  }
}

function describeServices(observed: Observation): string {
  const running = (servicesOf(observed) ?? []).filter(({ reporting }) => reporting > 0).length
  if (running === 0) return 'No service is connected.'
  return `${count(running, 'service')} and ${running === 1 ? 'its database' : 'their databases'} answered the health check.`
}

function unreachableFinding({ why, forMs, lostNats }: Unreachable): Finding {
  const common = {
    level: 'act',
    sinceMs: forMs,
    quote: { by: 'verdict', text: why },
    manual: 'docs/operate/security.md',
    warning: manualFinishWarning,
  } as const
  if (forMs < gracePeriodMs)
    return {
      key: 'connecting',
      level: 'wait',
      summary: 'The state of the group is not known yet.',
      quote: common.quote,
      data: 'Not known yet.',
      blocked: 'Not known yet.',
      recovery: 'The console queries the group every second.',
      action: 'None yet.',
    }
  if (lostNats === undefined)
    return {
      ...common,
      key: 'unseen',
      summary: 'The group does not answer, so its state is unknown.',
      data: 'Unknown. Transactions that were reported as committed stay committed.',
      blocked:
        'If the group has no leader, transactions across several services are blocked, and their rows stay locked.',
      recovery:
        'Once a majority of the replicas are running, they elect a leader within a second and transactions continue.',
      action: 'Start the replicas. If they are running, check that the group name and the namespace are correct:',
      command: {
        text: 'verdict status',
        effect: 'Changes nothing. Use `--group` and `--namespace` to try other names.',
      },
    }
  return {
    ...common,
    key: 'nats',
    manual: 'docs/operate/runbooks/nats-unreachable.md',
    summary: 'NATS is not accessible, so the state of the group is unknown.',
    data: 'Unknown. While NATS is down, nothing is decided and nothing is lost.',
    blocked:
      'None, if services can still reach NATS. Otherwise their transactions are blocked, and their rows stay locked.',
    recovery: 'Replicas, services and this page reconnect within a second once NATS accepts their connections.',
    action: `If no NATS server is running at ${lostNats}, start it. No repair is needed afterwards. Otherwise fix the error shown above.`,
  }
}
