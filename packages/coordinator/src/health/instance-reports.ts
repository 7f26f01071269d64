import {
  type InstanceFacts,
  type InstanceId,
  type InstanceReport,
  maxIdsPerMessage,
  type ParticipantName,
  type RunningInstance,
} from '@verdict/protocol'
import { type KnownService, maxListedSchedules, retiredKey, type ServiceSurvey } from '@verdict/protocol/internal'
import { BoundedMap } from '@verdict/runtime/internal'
import { settingAt } from '../core/machine/coordination/settings.ts'
import { isMarkedStopped, participantsWithStores, storeOf } from '../core/machine/participant-stores.ts'
import { type LeaderContext, unanswered } from '../leader/leader-context.ts'

/**
 * The usual pause between two requests to all instances, however many tools look. Each instance examines its store for
 * a report.
 */
const pauseMs = 5_000

/**
 * The pause if a command waits for new reports, or if an instance has started since the last request. Its service would
 * otherwise seem not to answer.
 */
const shortPauseMs = 1_000

/**
 * An answered request stands at least this long, so that every tool that waits for it sees the result. Tools ask every
 * 100 ms.
 */
const answeredMs = 300

/**
 * An instance counts as silent if it has not reported within this time. It waits for its store for at most a second.
 */
const replyMs = 2_500

/** How long a report is shown. Two requests or reports may be lost. */
const shownMs = 3 * pauseMs

/** A silent instance is forgotten after this time, in case NATS cannot report that it has disconnected. */
const forgottenMs = 10 * 60_000

/** Services that are remembered. */
const maxServices = 1_000
/** Instances that are remembered of each service. */
const maxInstances = 256

/** Silent instances of one service that are named, so that a finding stays short. */
const maxNamed = 3

interface Instance {
  /** When this leader first heard it. */
  readonly sinceMs: number
  report?: { readonly facts: InstanceFacts; readonly atMs: number }
  /** When the first request was sent that it has not answered. */
  askedAtMs?: number | undefined
}

interface Service {
  readonly instances: BoundedMap<InstanceId, Instance>
  heardAtMs?: number
  /** When NATS last reported that no instance is connected. */
  absentAtMs?: number | undefined
  /** Whether its last instance has stopped as planned. The log has the same mark, for the next leader. */
  hasStopped: boolean
}

type Context = Pick<LeaderContext, 'clock' | 'announce' | 'announcement' | 'space' | 'propose'> & {
  readonly publisher: Pick<LeaderContext['publisher'], 'probe'>
}

/**
 * Knows the services of a group, and what their instances report of themselves. Reports are requested only while an
 * operator looks at them. NATS is asked whether each instance is still connected, which distinguishes a process that
 * has ended from one that hangs.
 */
export class InstanceReports {
  readonly #context: Context
  readonly #services = new BoundedMap<ParticipantName, Service>(maxServices)
  #requestedMs = -Infinity
  /** When a tool first saw that the last request was answered. */
  #answeredAtMs = Infinity

  constructor(context: Context) {
    this.#context = context
  }

  /** Called for every message of a participant. */
  noteContact(participant: ParticipantName, instance: InstanceId | undefined): void {
    const service = this.#serviceOf(participant)
    service.heardAtMs = this.#context.clock.nowMs()
    this.#markStopped(participant, service, false)
    if (instance === undefined || service.instances.has(instance)) return
    service.absentAtMs = undefined
    service.instances.set(instance, { sinceMs: service.heardAtMs })
  }

  /** Keeps a report, if one was requested recently. */
  reported(participant: ParticipantName, report: InstanceReport): void {
    const { type: _, ...facts } = report
    const atMs = this.#context.clock.nowMs()
    const service = this.#serviceOf(participant)
    const { sinceMs = atMs } = service.instances.get(facts.instance) ?? {}
    if (facts.hasStopped) this.#stopped(participant, service, facts.instance, sinceMs)
    else if (atMs - this.#requestedMs < shownMs)
      service.instances.set(facts.instance, { sinceMs, report: { facts, atMs } })
  }

  /**
   * An instance has stopped as planned, and so has its service if no other instance is left. An earlier instance that
   * has vanished does not count, because this one has replaced it. A later one does: it is the new release of a
   * deployment, and has crashed.
   */
  #stopped(participant: ParticipantName, service: Service, stopped: InstanceId, sinceMs: number): void {
    const { clock, publisher, announcement } = this.#context
    const remove = (id: InstanceId): void => {
      if (!service.instances.delete(id) || service.instances.size > 0) return
      service.absentAtMs = clock.nowMs()
      this.#markStopped(participant, service, true)
    }
    remove(stopped)
    for (const [id, other] of service.instances)
      if (other.sinceMs < sinceMs) publisher.probe(participant, id, announcement(), () => remove(id))
  }

  #markStopped(participant: ParticipantName, service: Service, hasStopped: boolean): void {
    if (service.hasStopped === hasStopped) return
    service.hasStopped = hasStopped
    // Without a recorded store, the next leader does not know the service.
    const store = storeOf(this.#context.space, participant)
    if (store === undefined) return
    const { mark, text } = store
    this.#context.propose({ kind: 'stand', participant, store: { mark, text }, hasStopped }).catch(unanswered)
  }

  /**
   * Returns what is known now, and requests new reports if the last request is old.
   * @param isAwaited whether a command waits for new reports. An unanswered request is not cut short for it, because
   *   other commands wait for its result.
   */
  look(isAwaited = false): { readonly instances: readonly RunningInstance[]; readonly survey: ServiceSurvey } {
    const nowMs = this.#context.clock.nowMs()
    const isUrgent = this.#hasNewcomer() || (isAwaited && nowMs - this.#answeredAtMs >= answeredMs)
    if (nowMs - this.#requestedMs >= (isUrgent ? shortPauseMs : pauseMs)) this.#request(nowMs)
    const ageMs = Math.round(nowMs - this.#requestedMs)
    const all = [...this.#services].toSorted(([one], [other]) => one.localeCompare(other))
    const reports = all.map(([participant, service]) => reportsOf(participant, service, nowMs))
    const services = all.map(([participant, service], at) =>
      this.#describe(participant, service, reports[at]?.length ?? 0, nowMs),
    )
    // If the list has to be cut, each service keeps its first instances.
    const instances = reports
      .flatMap((ofService) => ofService.map((instance, rank) => ({ instance, rank })))
      .toSorted((one, other) => one.rank - other.rank)
      .map(({ instance }) => instance)
    const isAnswered = ageMs >= replyMs || all.every(([, service]) => this.#hasAnswered(service))
    if (isAnswered) this.#answeredAtMs = Math.min(this.#answeredAtMs, nowMs)
    return {
      instances: limitSchedules(instances.slice(0, maxIdsPerMessage)),
      survey: { ageMs, isAnswered, known: services.length, services: services.slice(0, maxIdsPerMessage) },
    }
  }

  #request(nowMs: number): void {
    const { clock, announce, announcement, space, publisher } = this.#context
    const isResumed = nowMs - this.#requestedMs >= shownMs
    this.#requestedMs = nowMs
    this.#answeredAtMs = Infinity
    announce({ report: true })
    for (const participant of participantsWithStores(space, maxServices)) this.#serviceOf(participant)
    for (const [participant, service] of this.#services) {
      publisher.probe(participant, undefined, announcement(), () => {
        service.absentAtMs = clock.nowMs()
      })
      for (const [id, instance] of service.instances) {
        if (isResumed) instance.askedAtMs = nowMs
        else instance.askedAtMs ??= nowMs
        if (nowMs - instance.askedAtMs >= forgottenMs) service.instances.delete(id)
        else publisher.probe(participant, id, announcement(), () => service.instances.delete(id))
      }
    }
  }

  #hasNewcomer(): boolean {
    const instances = [...this.#services.values()].flatMap((service) => [...service.instances.values()])
    return instances.some(({ askedAtMs, report }) => askedAtMs === undefined && report === undefined)
  }

  #hasAnswered({ instances, absentAtMs = -Infinity }: Service): boolean {
    if (instances.size === 0) return absentAtMs >= this.#requestedMs
    return [...instances.values()].every(({ askedAtMs, report }) => askedAtMs === undefined && report !== undefined)
  }

  #describe(participant: ParticipantName, service: Service, reporting: number, nowMs: number): KnownService {
    const { instances, heardAtMs, absentAtMs = -Infinity } = service
    const retired = settingAt(this.#context.space, retiredKey(participant))
    const silent = [...instances]
      .filter(([, instance]) => isSilent(instance, nowMs))
      .map(([id, { report }]) => report?.facts.process ?? id)
    return {
      participant,
      reporting,
      silent: silent.length,
      ...(silent.length > 0 && { silentNames: silent.slice(0, maxNamed) }),
      isConnected: nowMs - absentAtMs >= pauseMs + replyMs,
      isRetired: retired !== undefined,
      ...(service.hasStopped && { hasStopped: true }),
      ...(heardAtMs !== undefined && { heardMs: Math.round(nowMs - heardAtMs) }),
    }
  }

  #serviceOf(participant: ParticipantName): Service {
    const known = this.#services.get(participant)
    if (known !== undefined) return known
    const service: Service = {
      instances: new BoundedMap(maxInstances),
      hasStopped: isMarkedStopped(this.#context.space, participant),
    }
    this.#services.set(participant, service)
    return service
  }
}

/**
 * Lists a schedule only once if the instances of its service agree on it. A status that is too large would lose the
 * health of most instances.
 */
function limitSchedules(instances: readonly RunningInstance[]): readonly RunningInstance[] {
  const listed = new Set<string>()
  return instances.map(({ schedules: all = [], ...instance }) => {
    const schedules = all.filter(({ operation, text, problem }) => {
      const key = `${instance.participant} ${operation} ${text} ${problem}`
      if (listed.has(key) || listed.size >= maxListedSchedules) return false
      listed.add(key)
      return true
    })
    return { ...instance, ...(schedules.length > 0 && { schedules }) }
  })
}

function isSilent({ askedAtMs = Infinity }: Instance, nowMs: number): boolean {
  return nowMs - askedAtMs >= replyMs
}

function reportsOf(participant: ParticipantName, { instances }: Service, nowMs: number): readonly RunningInstance[] {
  return [...instances.values()].flatMap((instance) => {
    const { report } = instance
    if (report === undefined || nowMs - report.atMs >= shownMs || isSilent(instance, nowMs)) return []
    return [{ participant, ...report.facts, ageMs: Math.round(nowMs - report.atMs) }]
  })
}
