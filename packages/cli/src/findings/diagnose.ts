import type { StatusReport } from '@verdict/protocol'
import { requireCommits } from './commits.ts'
import { count, type Finding, gracePeriodMs, type Level, lateMs, manualFinishWarning } from './finding.ts'
import { asLinkSymptom, linkFindings } from './links.ts'
import { canLead, networkOf } from './network.ts'
import { leaderReport, type Observation, type Unreachable } from './observation.ts'
import { downReplicas, leaderless } from './replicas.ts'
import { type Rule, rules } from './rules.ts'
import { servicesOf } from './services.ts'
import { stalledDisks } from './tolerance.ts'

const weights: Readonly<Record<Level, number>> = { act: 0, wait: 1, notice: 2, well: 3 }

/**
 * Returns the findings about a group and its services, the most severe first. There is always at least one.
 * `verdict status`, `verdict doctor` and the console all show this diagnosis.
 */
export function diagnose(observed: Observation): readonly [Finding, ...Finding[]] {
  const [worst, ...others] = findingsOf(observed).toSorted((one, other) => weights[one.level] - weights[other.level])
  return worst === undefined ? [requireCommits(healthyFinding(observed), observed)] : [worst, ...others]
}

function findingsOf(observed: Observation): readonly Finding[] {
  if (observed.unreachable !== undefined) return [unreachableFinding(observed.unreachable)]
  if (leaderReport(observed) === undefined) return [...stalledDisks(observed), ...leaderlessFindings(observed)]
  const detected = rules.flatMap((rule) =>
    (rule.detect(observed) ?? [])
      .filter(({ level }) => level === 'act' || !rule.isPrecaution)
      .map((finding) => ({ finding, rule })),
  )
  const hasLinkSymptoms = detected.some(({ finding }) => finding.isLinkSymptom)
  return [...linkFindings(observed, hasLinkSymptoms), ...suppressSymptoms(detected, observed)]
}

/** If broken links prevent an election, the advice to wait for it would mislead. */
function leaderlessFindings(observed: Observation): readonly Finding[] {
  const network = networkOf(observed)
  if (network.cuts.length === 0) return [leaderless(observed)]
  const links = linkFindings(observed, false)
  return canLead(network) ? [leaderless(observed), ...links] : [...links, ...downReplicas(observed)]
}

/**
 * Drops a finding that another one replaces. A symptom whose cause is known gets the advice to fix that cause, and
 * those of a database move behind it.
 */
function suppressSymptoms(
  detected: readonly { readonly finding: Finding; readonly rule: Rule }[],
  { instances = [] }: Observation,
): readonly Finding[] {
  const found = detected.map(({ finding }) => finding)
  const replaced = new Set(found.map(({ replaces }) => replaces))
  const behindLinks = found.filter(({ isLinkSymptom }) => isLinkSymptom).flatMap(({ services = [] }) => services)
  const onBrokenDatabases = instances
    .filter(({ condition }) => condition?.findings.some(({ severity }) => severity === 'error'))
    .map(({ participant }) => participant)
  const causes: Finding[] = []
  const symptoms: Finding[] = []
  const checked: Finding[] = []
  for (const { finding, rule } of detected) {
    const explained = isSymptomIn(behindLinks, finding) ? asLinkSymptom(finding) : finding
    if (isSymptomIn(onBrokenDatabases, finding)) symptoms.push(asDatabaseSymptom(explained))
    else if (rule.check === undefined) causes.push(explained)
    else if (!replaced.has(finding.key)) checked.push(explained)
  }
  return [...causes, ...symptoms, ...checked]
}

function isSymptomIn(affected: readonly string[], { isSymptom, services = [] }: Finding): boolean {
  return isSymptom === true && services.some((name) => affected.includes(name))
}

/** The usual advice could do harm, such as ending a session that waits for a standby. */
function asDatabaseSymptom({ command: _command, ...symptom }: Finding): Finding {
  return {
    ...symptom,
    action: `Fix the database of ${symptom.services?.join()} first, which has failed the health check.`,
  }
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
    recovery: `The coordinator is running. ${spare === 0 && voters > 1 ? 'Both replicas are needed.' : safety}`,
    action: 'None.',
  }
}

function describeServices(observed: Observation): string {
  const running = (servicesOf(observed) ?? []).filter(({ reporting }) => reporting > 0).length
  if (running === 0) return 'No service is connected.'
  return `${count(running, 'service')} and ${running === 1 ? 'its database' : 'their databases'} answered the health check.`
}

function unreachableFinding({ why, forMs, lostNats, refused }: Unreachable): Finding {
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
  if (refused !== undefined)
    return {
      ...common,
      key: `refused ${refused}`,
      summary:
        refused === 'login'
          ? 'The console cannot log in to the servers, so the state of the group is unknown.'
          : 'The login of this console is not allowed to read the state of the group.',
      data: 'Unknown. This refusal does not mean that anything is wrong with the group.',
      blocked: 'Only this console, unless the services have the same error.',
      recovery: 'None.',
      action:
        "Fix the error shown above, and start `verdict console` again. It needs an operator's or a tool's login, not a service's.",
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
    summary: 'No server is accessible, so the state of the group is unknown.',
    data: 'Unknown. While the servers are down, nothing is decided and nothing is lost.',
    blocked:
      'If the servers are down, no transaction across services can commit, and prepared transactions keep their rows locked.',
    recovery: 'Services and this page reconnect within a second once a server accepts their connections.',
    action: `Start the Verdict servers at ${lostNats} with \`verdict server\`, or your own NATS if you use one. No repair is needed afterwards. If they are running, fix the error shown above.`,
  }
}
