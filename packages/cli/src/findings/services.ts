import { type OldBranches, parseKey, type RunningInstance, reasonCodes } from '@verdict/protocol'
import { type FailureCause, isLockConflict, type KnownService, type RecentFailures } from '@verdict/protocol/internal'
import { describeAffected, describeAffectedByDatabase } from './affected-instances.ts'
import { awaitedAdvice, copyAdvice, count, type Finding, list, manualFinishWarning } from './finding.ts'
import { asLinkSymptom } from './links.ts'
import { cutFrom, networkOf } from './network.ts'
import { leaderReport, type Observation } from './observation.ts'
import { pausedInstances } from './stores.ts'
import { oldestAwaited } from './transactions.ts'

/** A service that was heard within this time may be restarting. */
const restartMs = 10_000

/** Fewer failures than this may be chance. */
const minFailures = 3

/** This share of failures causes a finding. */
const noticedShare = 0.05

/** This share of failures needs an operator. */
const urgentShare = 0.25

/**
 * A temporary cause, such as a lost connection, counts as over after this time without a failure. Clients report every
 * 5 s.
 */
const overMs = 20_000

/** Fewer transactions that waited in vain may be those of one impatient customer. */
const minOverloads = 10

/** Routes that a finding names. */
const maxRoutes = 3

/** A deferred call that has failed this often is reported. */
const noticedTries = 3

/** A deferred call that has failed this often needs an operator. */
const urgentTries = 8

/** Codes with which a transaction fails if a broken link separates its services. */
const separation: readonly string[] = [reasonCodes.unreachable, reasonCodes.budgetSpent]

/** Instances report a missing permission only as text, in which these words name a token. */
const reportedToken = /\bthe token of [a-z0-9-]/

/** Everything that is known of one service. */
export interface ObservedService extends KnownService {
  readonly instances: readonly RunningInstance[]
  /** The latest transactions with this service, as their clients have reported them. */
  readonly transactions?: RecentFailures
  /** The number of outcomes and votes that the group awaits from it. */
  readonly awaited: number
  /** The id of the oldest listed transaction whose outcome it has not confirmed. */
  readonly oldestAwaited?: string
  /**
   * Present while a link between servers is broken: the servers that are cut from the leader, which cannot hear their
   * services.
   */
  readonly hiddenServers?: readonly string[]
}

/**
 * The services that the group knows, and those that clients have failed to reach. Undefined if the leader has not
 * listed them.
 */
export function servicesOf(observed: Observation): readonly ObservedService[] | undefined {
  const { survey, instances = [], activity } = observed
  if (survey === undefined) return undefined
  const called = activity?.participants ?? []
  const leader = leaderReport(observed)
  const { awaited = [], collecting = [] } = leader ?? {}
  const names = [...called.filter(isFailing), ...awaited].map(({ participant }) => participant)
  const unseen = [...new Set(survey.known > survey.services.length ? [] : names)]
    .filter((name) => survey.services.every(({ participant }) => participant !== name))
    .map((participant) => ({ participant, reporting: 0, silent: 0, isConnected: false, isRetired: false }))
  const network = networkOf(observed)
  return [...survey.services, ...unseen].map((service) => {
    const isSame = ({ participant }: { readonly participant: string }): boolean => participant === service.participant
    const transactions = called.find(isSame)
    const votes = collecting.filter(({ waitingFor }) => waitingFor.includes(service.participant))
    const oldest = leader && oldestAwaited(leader, service.participant)
    return {
      ...service,
      instances: instances.filter(isSame),
      awaited: (awaited.find(isSame)?.count ?? 0) + votes.length,
      ...(oldest && { oldestAwaited: oldest.id }),
      ...(transactions && { transactions }),
      ...(network.cuts.length > 0 && { hiddenServers: cutFrom(network, network.leader) }),
    }
  })
}

/** Findings about all services. Whatever could not be checked is a finding too. */
export function serviceFindings(observed: Observation): readonly Finding[] {
  const services = servicesOf(observed)
  if (services === undefined)
    return [
      unknown('services', 'The state of the services is unknown, because the leader has not listed them.', {
        action: 'Try again.',
      }),
    ]
  // A service that is refused for its store has a more exact finding.
  const refused = leaderReport(observed)?.refusedStores?.map(({ participant }) => participant) ?? []
  // So has a service whose queue refuses transactions.
  const overloaded = overloadedServices(observed).flatMap((finding) => finding.services ?? [])
  const repeated = overloaded.flatMap((name) => overloadErrors(services, name)).map(({ key }) => key)
  const found = services
    .filter(({ participant, reporting }) => reporting > 0 || !refused.includes(participant))
    .flatMap(findingsOfService)
    .filter(({ key }) => !repeated.includes(key))
  const unlisted = (observed.survey?.known ?? 0) - (observed.survey?.services.length ?? 0)
  const summary = `${count(unlisted, 'service')} could not be checked, because a report is limited to ${observed.survey?.services.length}.`
  return unlisted > 0 ? [...found, unknown('services', summary, { action: 'Monitor them with the metrics.' })] : found
}

/**
 * The findings about one service. There is none if it is healthy, or if it is retired or has stopped as planned and
 * nothing needs it.
 */
export function findingsOfService(service: ObservedService): readonly Finding[] {
  const working = service.instances.filter(({ isStopping }) => !isStopping)
  const isListed = service.instances.length >= service.reporting
  if (working.length === 0 && isListed) {
    if ((service.isConnected && service.reporting === 0) || service.silent > 0)
      return [unlessHidden(service, silent(service))]
    const isExpected = service.isRetired || service.hasStopped === true
    return isExpected && service.awaited === 0 && !isFailing(service.transactions)
      ? []
      : [unlessHidden(service, stopped(service))]
  }
  const causes = [
    ...pausedInstances(service.participant, working),
    ...lacking(service),
    ...databaseErrors(service),
    ...(service.silent > 0 ? [unlessHidden(service, silent(service))] : []),
    ...unexamined(service),
  ]
  return [
    ...(causes.length > 0 ? causes : failing(service)),
    ...orphaned(service),
    ...failingCall(service),
    ...unchecked(service),
    ...(service.isRetired ? [stillRunning(service)] : []),
  ]
}

/** The leader cannot tell a service that has stopped from one that is connected to a server behind a broken link. */
function unlessHidden({ participant, reporting, hiddenServers = [] }: ObservedService, finding: Finding): Finding {
  if (hiddenServers.length === 0) return finding
  const subject = reporting === 0 ? `the ${participant} service` : `some instances of ${participant}`
  const summary = `The leader does not hear ${subject}, which may reach only ${list(hiddenServers, 'or')}. Transactions across several services cannot commit from there.`
  return asLinkSymptom({ ...finding, services: [participant] }, summary)
}

/** Whether so many of the latest samples have failed that it is worth a finding. */
function isFailing(recent: RecentFailures | undefined): boolean {
  if (recent === undefined) return false
  const { total, failed, cause, quietMs = 0 } = recent
  return failed >= minFailures && failed >= noticedShare * total && !(cause?.retryable && quietMs > overMs)
}

/** The latest branches of all instances of a service. Undefined if no instance reports them. */
export function branchesOf({ instances }: ObservedService): RecentFailures | undefined {
  const all = instances.flatMap(({ branches }) => branches ?? [])
  const [worst] = all.toSorted(
    (one, other) => Number(isFailing(other)) - Number(isFailing(one)) || other.failed - one.failed,
  )
  const sum = (field: 'total' | 'failed'): number => all.reduce((total, each) => total + each[field], 0)
  return worst && { ...worst, total: sum('total'), failed: sum('failed') }
}

/**
 * The failures of a service, preferably as its clients see them after their retries. Undefined if there are too few.
 */
function failuresOf(
  service: ObservedService,
): (RecentFailures & { readonly of: 'transactions' | 'branches' }) | undefined {
  const { transactions } = service
  const branches = branchesOf(service)
  if (transactions && isFailing(transactions)) return { ...transactions, of: 'transactions' }
  return branches && isFailing(branches) ? { ...branches, of: 'branches' } : undefined
}

function describeImpact(service: ObservedService, otherwise: string): string {
  const { participant, awaited } = service
  const failures = failuresOf(service)
  const failed = failures && `${describeShare(failures)} ${failures.of} with ${participant} have failed.`
  const locked = `${count(awaited, 'transaction')} ${awaited === 1 ? 'waits' : 'wait'} for it, and prepared branches keep their rows locked until the service or a recovery finishes them.`
  return `${failed ?? otherwise}${awaited > 0 ? ` ${locked}` : ''}`
}

function describeShare({ failed, total }: RecentFailures): string {
  return `${failed.toLocaleString('en')} of the last ${total.toLocaleString('en')}`
}

const safe = 'Safe. A transaction that fails is rolled back in every service.'

function stopped(service: ObservedService): Finding {
  const { participant, heardMs, awaited, isRetired } = service
  const id = awaited > 0 ? service.oldestAwaited : undefined
  const mayRestart = heardMs !== undefined && heardMs < restartMs && failuresOf(service) === undefined
  return {
    key: `stopped ${participant}`,
    level: mayRestart ? 'wait' : 'act',
    summary: `The ${participant} service is ${isRetired ? 'retired, but transactions still need it' : 'not running, or is not connected to Verdict'}.`,
    ...(heardMs !== undefined && { sinceMs: heardMs }),
    data: safe,
    blocked: describeImpact(service, `Every transaction that calls ${participant} fails.`),
    recovery: `Once an instance of ${participant} starts, it finishes its prepared branches and accepts calls.`,
    ...(id === undefined ? startAdvice(service) : awaitedAdvice(participant, id, isRetired)),
    ...(awaited > 0 && { warning: manualFinishWarning }),
    manual: 'docs/operate/runbooks/service-down.md',
    ...(isRetired && id !== undefined && { manual: 'docs/operate/runbooks/not-settled.md' }),
  }
}

/** The advice for a stopped service for which the leader lists no outcome. */
function startAdvice(service: ObservedService): Pick<Finding, 'action' | 'command'> {
  const { participant, awaited, isRetired } = service
  if (awaited > 0 && !isRetired) return awaitedAdvice(participant, undefined, false)
  const start = `Start ${participant}. If it is running, check its log: it may not reach NATS or its database, or lack a NATS permission.`
  if (isRetired)
    return {
      action: `${start} Run \`verdict service restore ${participant}\` if it is to stay. Otherwise remove the calls to it from your services.`,
    }
  if (failuresOf(service) !== undefined) return { action: start }
  return {
    action: `${start} If you have removed the service permanently, retire it:`,
    command: {
      text: `verdict service retire ${participant} --by NAME --because TEXT`,
      effect: 'Ends this finding. It changes no data, and does not prevent the service from starting.',
      about: { kind: 'service', name: participant },
    },
  }
}

function silent(service: ObservedService): Finding {
  const { participant, reporting, silent: number, silentNames } = service
  const isUrgent = failuresOf(service) !== undefined
  const subject =
    reporting === 0
      ? `The ${participant} service is connected to NATS but does not answer.`
      : `${count(number, 'instance')} of ${participant} ${number === 1 ? 'is connected to NATS but does' : 'are connected to NATS but do'} not answer${silentNames ? `: ${silentNames.join('; ')}` : ''}.`
  return {
    key: `unresponsive ${participant}`,
    ...(isUrgent ? { level: 'act' } : { level: 'wait', isUnknown: true }),
    summary: subject,
    data: safe,
    blocked: describeImpact(service, 'Unknown. Calls that reach such an instance may time out.'),
    recovery: 'None, unless the process continues by itself.',
    action: `Check the log of ${participant}. If it reports a missing NATS permission, grant it. If the process hangs or is paused, restart it.`,
    manual: 'docs/operate/runbooks/service-down.md',
  }
}

function orphaned({ participant, instances }: ObservedService): readonly Finding[] {
  // All instances list the same branches of their database.
  const [orphans] = instances.flatMap((instance) => instance.orphans ?? []).toSorted((a, b) => b.count - a.count)
  if (orphans === undefined) return []
  const rollback = rollbackOf(
    instances.flatMap(({ condition }) => condition?.old ?? []).find(({ group }) => group === orphans.group),
  )
  return [
    {
      key: `service orphans ${participant}`,
      level: 'act',
      summary: `The ${participant} service holds ${count(orphans.count, 'prepared transaction')} of another group, ${orphans.group}, which does not answer.`,
      data: 'At risk. Other services may have committed their parts of these transactions.',
      blocked: `The rows of these transactions stay locked, and all other transactions in ${participant} abort.`,
      recovery: `None, unless ${orphans.group} runs again. This group cannot decide its transactions.`,
      action: `${copyAdvice} Otherwise start ${orphans.group}. If its stores are lost, restore it from a backup, or run \`verdict group reconcile --apply\`. In a copy, or after a killed test or a reset of \`verdict dev\`, roll the transactions back${rollback ? ':' : '. This report shows the statement once they are a minute old.'}`,
      ...(rollback && {
        command: {
          text: rollback,
          effect: `Run it in the database of ${participant}. It undoes that service's part of the oldest transaction, even if other services have committed theirs.`,
        },
      }),
      warning: `Do not finish these transactions manually while ${orphans.group} can still run or be restored, unless this database is a copy.`,
      manual: 'docs/operate/runbooks/in-doubt.md',
    },
  ]
}

/** Only the names of PostgreSQL contain the id of their transaction. A name that needs quoting is not Verdict's. */
function rollbackOf(old: OldBranches | undefined): string | undefined {
  if (old === undefined || !/^[\w-]+$/.test(old.name)) return undefined
  return `${old.name.includes(old.group) ? 'ROLLBACK PREPARED' : 'XA ROLLBACK'} '${old.name}'`
}

function lacking(service: ObservedService): readonly Finding[] {
  const { participant, instances } = service
  const text = instances.find((instance) => instance.lacking !== undefined)?.lacking
  if (text === undefined) return []
  return [
    {
      key: `service permissions ${participant}`,
      level: 'act',
      summary: `The ${participant} service lacks a NATS permission.${describeAffected(instances, (instance) => instance.lacking !== undefined)}`,
      quote: { by: participant, text },
      data: safe,
      blocked: describeImpact(service, 'Transactions that need this permission fail.'),
      recovery: 'The service recovers once it has the permission.',
      ...(reportedToken.test(text)
        ? {
            action: `Restart ${participant} with a new token in VERDICT_NATS_URL:`,
            command: {
              text: `verdict token ${participant} --peers HOSTS`,
              effect: 'Changes nothing. Prints a token, and needs VERDICT_SECRET.',
            },
          }
        : {
            action: `Grant this NATS permission to the login of ${participant}, and reload the NATS servers:`,
            command: {
              text: 'verdict group permissions --participants NAMES --clients NAMES --operators NAMES',
              effect: 'Changes nothing. Prints all users for the NATS configuration.',
            },
          }),
      manual: 'docs/operate/runbooks/service-down.md',
    },
  ]
}

function databaseErrors(service: ObservedService): readonly Finding[] {
  const { participant, instances } = service
  const errors = instances
    .flatMap(({ condition }) => condition?.findings ?? [])
    .filter(({ severity }) => severity === 'error')
  // Instances of one service find the same error, with other numbers.
  return [...new Map(errors.map((error) => [error.cure, error])).values()].map(({ what, cure }) => ({
    key: `database ${participant} ${cure}`,
    replaces: `database ${participant} ${cure}`,
    level: 'act',
    summary: `The database of ${participant} has failed the health check.${describeAffectedByDatabase(instances, cure)}`,
    quote: { by: participant, text: what },
    data: 'A transaction that fails is rolled back in every service. Prepared branches stay in the database.',
    blocked: describeImpact(
      service,
      'No failures have been reported, but writes to this database may fail or be unsafe.',
    ),
    recovery: 'The service recovers once the database works again. It needs no restart.',
    action: cure,
    manual: 'docs/operate/runbooks/database-unusable.md',
  }))
}

function unexamined(service: ObservedService): readonly Finding[] {
  const { participant, instances } = service
  const instance = instances.find(({ isUnexamined }) => isUnexamined)
  if (instance === undefined) return []
  const [{ what, cure } = { what: 'No reply.', cure: 'Check that it is running.' }] = instance.condition?.findings ?? []
  return [
    {
      key: `unexamined ${participant}`,
      replaces: `database ${participant} ${cure}`,
      ...(failuresOf(service) === undefined ? { level: 'wait', isUnknown: true } : { level: 'act' }),
      summary: `The database of ${participant} does not answer the health check.${describeAffectedByDatabase(instances, cure)}`,
      quote: { by: participant, text: what },
      data: safe,
      blocked: describeImpact(service, 'Unknown.'),
      recovery: 'The check is repeated every 5 s.',
      action: cure,
      manual: 'docs/operate/runbooks/database-unusable.md',
    },
  ]
}

/** What an operator does about each kind of temporary failure. */
const remedies: Readonly<Partial<Record<string, (participant: string) => string>>> = {
  [reasonCodes.lockTimeout]: (name) =>
    `Find the holder of the lock in the database of ${name}, which the message names if it is known. Never end a prepared transaction, because it may have committed: \`verdict txn show ID\` shows what it waits for. If the holder is another session that hangs, end that session.`,
  [reasonCodes.deadlock]: () =>
    "Call services and lock rows in the same order in all transactions, and set retry: 'contention'.",
  [reasonCodes.notSerializable]: () => "Keep transactions short, and set retry: 'contention'.",
  [reasonCodes.overloaded]: (name) =>
    `Check whether a lock or a slow statement holds up the branches of ${name}. Otherwise run more instances.`,
  [reasonCodes.budgetSpent]: (name) =>
    `Check the log and the database of ${name} for the reason why it has not answered in time.`,
  [reasonCodes.resourceRefused]: () =>
    'Fix the cause that the message names. If you already have, this finding ends within 30 s.',
  [reasonCodes.unreachable]: (name) =>
    `Check that ${name} stays connected, and that NATS allows its clients to call it. The message names a missing NATS permission.`,
  [reasonCodes.unknownOperation]: (name) =>
    `Deploy the release of ${name} that has the operation, or correct its name in the caller.`,
}

/**
 * The message knows more than the code. A permanent `lock-timeout`, for example, has no holder that an operator could
 * end.
 */
function remedyFor({ code, retryable }: FailureCause, participant: string, affectsSome: boolean): string {
  if (code === reasonCodes.operationFailed)
    return affectsSome
      ? 'Compare the release and the configuration of the named instances with those of the others. Their logs have the details.'
      : `Fix this error. The log of ${participant} has the details. If it is an expected result, such as "sold out", throw refuse('sold-out') instead.`
  const remedy = retryable && Object.hasOwn(remedies, code) ? remedies[code] : undefined
  return (
    remedy?.(participant) ?? `Fix the cause that the message names. The log of ${participant} may have more details.`
  )
}

function failing(service: ObservedService): readonly Finding[] {
  const { participant } = service
  const failures = failuresOf(service)
  if (failures?.cause === undefined) return []
  const { failed, total, cause, of } = failures
  const mayBeRetried = of === 'branches' && isLockConflict(cause.code)
  if (mayBeRetried && failed < urgentShare * total) return []
  // Their clients would have reported that their retries fail.
  const isHandled = mayBeRetried && service.transactions !== undefined
  const affected = describeAffected(service.instances, ({ branches }) => branches?.cause?.code === cause.code)
  const finding: Finding = {
    key: `errors ${participant}`,
    level: failed >= urgentShare * total && !isHandled ? 'act' : 'wait',
    summary: `${describeShare(failures)} ${of} have failed in ${participant} (${cause.code}).${affected}`,
    quote: { by: participant, text: cause.message },
    data: safe,
    blocked: isHandled ? 'Clients retry these transactions, which makes them slower.' : 'Their callers get errors.',
    recovery: cause.retryable ? 'Transactions succeed again once the cause has ended.' : 'None.',
    action: remedyFor(cause, participant, affected !== ''),
    manual: 'docs/operate/runbooks/transactions-failing.md',
  }
  if (service.hiddenServers === undefined || !separation.includes(cause.code)) return [finding]
  const summary = `${describeShare(failures)} ${of} with ${participant} have failed (${cause.code}), possibly because of the broken link.`
  return [asLinkSymptom({ ...finding, services: [participant] }, summary)]
}

function failingCall({ participant, instances }: ObservedService): readonly Finding[] {
  const [worst] = instances
    .flatMap(({ calls }) => calls?.failing ?? [])
    .toSorted((one, other) => other.tries - one.tries)
  if (worst === undefined || worst.tries < noticedTries) return []
  return [
    {
      key: `retried call ${participant}`,
      level: worst.tries >= urgentTries ? 'act' : 'wait',
      summary: `A deferred call of ${participant} has failed ${worst.tries} times: ${worst.operation} (${worst.code}).`,
      data: 'Safe. The call waits in the database. An attempt may have taken effect in an external system.',
      blocked: 'The work of this call is not done.',
      recovery: 'The call is retried with growing pauses, until it succeeds or has no attempts left.',
      action: `Fix the cause, which the log of ${participant} and this command show. Then \`verdict call retry\` runs the call at once:`,
      command: {
        text: `verdict call show ${participant} ${worst.key}`,
        effect: 'Changes nothing. Shows the call and its last error.',
        about: { kind: 'calls', name: participant, only: { key: worst.key } },
      },
      manual: 'docs/operate/runbooks/call-retried.md',
    },
  ]
}

function unchecked({ participant, instances, reporting }: ObservedService): readonly Finding[] {
  const key = `unchecked ${participant}`
  if (instances.length < reporting) {
    const summary = `Only ${instances.length} of the ${reporting} instances of ${participant} were checked, because the size of a report is limited.`
    return [unknown(key, summary, { action: 'Monitor the others with the metrics.' })]
  }
  // The wire format lets another implementation omit these counts.
  if (instances.every(({ branches }) => branches !== undefined)) return []
  const summary = `It is unknown whether the branches of ${participant} succeed, because an instance does not report that.`
  return [unknown(key, summary, { action: `Monitor ${participant} with its own metrics.` })]
}

function stillRunning({ participant }: ObservedService): Finding {
  return {
    key: `retired ${participant}`,
    level: 'wait',
    summary: `The ${participant} service is running, although it is marked as retired.`,
    blocked: 'None. But if the service stops, that is not reported until transactions fail.',
    action: `Stop ${participant}. If you need it again, remove the mark:`,
    command: {
      text: `verdict service restore ${participant}`,
      effect: 'Makes the service count as required again.',
      about: { kind: 'service', name: participant },
    },
    manual: 'docs/operate/runbooks/service-down.md',
  }
}

function unknown(key: string, summary: string, advice: Pick<Finding, 'action'>): Finding {
  return { key, level: 'wait', isUnknown: true, summary, ...advice, manual: 'docs/operate/monitoring.md' }
}

/** The general finding about the failures in the named service, if overload is their cause. */
function overloadErrors(services: readonly ObservedService[], name: string): readonly Finding[] {
  const service = services.find(({ participant }) => participant === name)
  return service && failuresOf(service)?.cause?.code === reasonCodes.overloaded ? failing(service) : []
}

/** Services whose queue refuses transactions, or makes them wait until their HTTP clients leave. */
export function overloadedServices(observed: Observation): readonly Finding[] {
  const { activity } = observed
  if (activity?.overloads === undefined) return []
  const { overloads, recent } = activity
  const services = servicesOf(observed) ?? []
  const isUrgent =
    isFailing(recent) && recent.cause?.code === reasonCodes.overloaded && recent.failed >= urgentShare * recent.total
  return [...Map.groupBy(overloads, ({ owner }) => owner)].flatMap(([owner, counts]) => {
    const total = counts.reduce((sum, each) => sum + each.count, 0)
    if (total < minOverloads) return []
    const routes = counts.flatMap((each) => (each.route ? `${each.route} (${each.count.toLocaleString('en')})` : []))
    const where = routes.length === 0 ? '' : ` Most affected: ${list(routes.slice(0, maxRoutes), 'and')}.`
    return {
      key: `overloaded ${owner}`,
      level: isUrgent || overloadErrors(services, owner).some(({ level }) => level === 'act') ? 'act' : 'wait',
      services: [owner],
      summary: `The ${owner} service is overloaded: ${count(total, 'transaction')} waited in vain in the last 45 s.${where}`,
      data: 'Safe. A transaction changes nothing while it waits in the queue.',
      blocked: 'Callers wait, and then get errors or give up.',
      recovery: 'The queue empties once the load falls or transactions become faster.',
      action: `Check whether a slow service or database holds up ${owner}. If many transactions need the same row, set queue: { key, limit }. Otherwise add capacity. See docs/guides/overload.md.`,
      manual: 'docs/operate/runbooks/transactions-failing.md',
    }
  })
}

/** Failures that name no service, such as transactions in doubt. */
export function failingTransactions(observed: Observation): readonly Finding[] {
  const { activity } = observed
  if (activity?.recent.cause === undefined || !isFailing(activity.recent)) return []
  const { failed, total, cause } = activity.recent
  if (cause.code === reasonCodes.overloaded && overloadedServices(observed).length > 0) return []
  return [
    {
      key: 'errors',
      level: failed >= urgentShare * total ? 'act' : 'wait',
      summary: `${describeShare(activity.recent)} transactions have failed (${cause.code}).`,
      quote: { by: 'client', text: cause.message },
      data: 'Safe. Every transaction has one outcome in all services, even if its client has not learned it.',
      blocked: 'Their callers get errors.',
      recovery: 'Transactions succeed again once the cause has ended.',
      action: `Fix the other findings first. If there are none, ${cause.code === reasonCodes.overloaded ? 'run more instances, or limit the incoming requests' : 'check the logs of the clients for this error'}.`,
      manual: 'docs/operate/runbooks/transactions-failing.md',
    },
  ]
}

/** Locks that processes have given up waiting for. */
export function lockTimeouts({ activity, locks = [] }: Observation): readonly Finding[] {
  return (activity?.locks ?? []).flatMap(({ key, failed, cause, quietMs = 0 }) => {
    const { name } = parseKey(key)
    const holder = locks.find(({ place }) => place === key)?.occupants.find(({ waits }) => !waits)
    const isStillHeld = holder !== undefined && (holder.ageMs ?? 0) > quietMs
    if (failed < minFailures || cause === undefined || (quietMs > overMs && !isStillHeld)) return []
    return {
      key: `lock timeouts ${name}`,
      level: isStillHeld ? 'act' : 'wait',
      summary: `${count(failed, 'attempt')} to acquire the lock ${name} timed out${isStillHeld ? `, while ${holder.owner} holds it` : ''}.`,
      ...(isStillHeld && { sinceMs: holder.ageMs ?? 0 }),
      quote: { by: 'client', text: cause.message },
      data: 'Safe.',
      blocked: 'The work that needs this lock is not done.',
      recovery: 'The lock is released when its holder finishes, or when the process of the holder ends.',
      // The lock must not be taken from a later holder, which has caused no timeout.
      ...(isStillHeld
        ? {
            action: `Check what ${holder.owner}${holder.process ? ` (${holder.process})` : ''} is doing. If it is only slow, raise waitMs. If it hangs, take the lock away:`,
            command: {
              text: `verdict lock end ${name} --by NAME --because TEXT`,
              effect:
                'The uncommitted work of the holder cannot commit any more. Without `--yes` it only shows the holder.',
            },
          }
        : {
            action:
              'The lock has been released since. If the timeouts continue, hold it for less time, or raise waitMs.',
          }),
      manual: 'docs/operate/runbooks/lock-timeouts.md',
    }
  })
}
