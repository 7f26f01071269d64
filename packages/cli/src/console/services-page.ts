import type { RunningInstance } from '@verdict/protocol'
import { type ServiceStatus, serviceStatus } from '../commands/service-status.ts'
import { diagnose } from '../findings/diagnose.ts'
import { count, type Finding } from '../findings/finding.ts'
import type { Observation } from '../findings/observation.ts'
import { findingsOfService, type ObservedService, servicesOf } from '../findings/services.ts'
import { type Markup, markup } from '../markup.ts'
import { age, amount, writeFacts, writeTable } from './elements.ts'
import { writeCollapsed } from './finding-view.ts'
import { pathOf } from './page.ts'

/** The labels of a service's health, the most severe first. */
const healths = {
  unhealthy: 'Unhealthy',
  degraded: 'Degraded',
  unknown: 'Unknown',
  healthy: 'Healthy',
  stopped: 'Stopped',
  retired: 'Retired',
} as const

const databases = { ok: 'OK', error: 'Error', unknown: 'Unknown' } as const

/** Services on the overview, which links to the list of all. */
const maxInRow = 24

export const unknownServices: Markup = markup`<p>The state of the services is unknown, because no leader has listed them.</p>`

function writeHealth({ health }: ServiceStatus): Markup {
  return markup`<span class="health ${health}">${healths[health]}</span>`
}

/** Calls `write` with all services, the least healthy first, or explains why there are none. */
function withServices(observed: Observation, write: (services: readonly ServiceStatus[]) => Markup): Markup {
  const diagnosis = diagnose(observed)
  const services = servicesOf(observed)?.map((service) => serviceStatus(service, diagnosis))
  if (services === undefined) return unknownServices
  if (services.length === 0) return markup`<p>No service has connected to this group yet.</p>`
  const rank = ({ health }: ServiceStatus): number => Object.keys(healths).indexOf(health)
  return write(services.toSorted((one, other) => rank(one) - rank(other) || one.name.localeCompare(other.name)))
}

/** Writes the services with their health, for the overview. */
export function writeServiceRow(observed: Observation): Markup {
  const row = withServices(observed, (services) => {
    const items = services
      .slice(0, maxInRow)
      .map(
        (each) =>
          markup`<li><a href="${pathOf({ kind: 'service', name: each.name })}">${each.name} ${writeHealth(each)}</a></li>`,
      )
    const more =
      services.length > maxInRow && markup`<li><a href="service">${amount(services.length - maxInRow)} more</a></li>`
    return markup`<ul class="services">${items}${more}</ul>`
  })
  return markup`<section aria-labelledby="services"><h2 id="services">Services</h2>${row}</section>`
}

/** Writes the table of all services. */
export function writeServices(observed: Observation): Markup {
  const { known = 0, services: listed = [] } = observed.survey ?? {}
  const table = withServices(observed, (services) =>
    writeTable(
      [
        'Service',
        'Health',
        'Instances',
        'Database',
        'Open branches',
        'Prepared branches',
        'Failed branches',
        'Version',
      ],
      services.map((each) => [
        markup`<a href="${pathOf({ kind: 'service', name: each.name })}">${each.name}</a>`,
        writeHealth(each),
        amount(each.instances),
        databases[each.database],
        amount(each.open),
        amount(each.prepared),
        describeFailures(each.branches) ?? '–',
        each.versions.join(', ') || '–',
      ]),
    ),
  )
  const cut =
    known > listed.length &&
    markup`<p class="counts">Only ${amount(listed.length)} of ${count(known, 'service')} are listed.</p>`
  return markup`${table}${cut}`
}

function describeFailures(recent: ServiceStatus['branches'] | undefined): string | undefined {
  return recent?.total ? `${amount(recent.failed)} of the last ${amount(recent.total)}` : undefined
}

/** Writes everything that is known of one service. */
export function writeService(observed: Observation, name: string): Markup {
  const services = servicesOf(observed)
  const service = services?.find(({ participant }) => participant === name)
  const missing = services ? markup`<p>The leader has not listed a service with this name.</p>` : unknownServices
  return markup`<div>${service ? writeKnown(observed, service) : missing}</div>`
}

function writeKnown(observed: Observation, service: ObservedService): Markup {
  const { participant: name, instances, reporting, silent, heardMs, awaited, transactions } = service
  const diagnosis = diagnose(observed)
  const status = serviceStatus(service, diagnosis)
  const findings = findingsAbout(diagnosis, service)
  const facts = writeFacts({
    Health: writeHealth(status),
    Instances: `${amount(reporting)} reporting${silent > 0 ? `, ${amount(silent)} not answering` : ''}`,
    'Last seen': reporting === 0 && heardMs !== undefined ? `${age(heardMs)} ago` : undefined,
    Database: markup`${databases[status.database]} · <a href="${pathOf({ kind: 'store', name })}">Details</a>`,
    'Failed transactions': describeFailures(transactions),
    'Waiting for it': awaited > 0 ? count(awaited, 'transaction') : undefined,
  })
  // The ids keep a section open while the sections around it come and go.
  return markup`${facts}${findings.length > 0 && markup`<section id="findings"><h2>Findings</h2>${findings.map(writeCollapsed)}</section>`}
${instances.length > 0 && markup`<section id="instances">${writeInstances(instances)}${writeOutbox(service)}${writeErrors(instances)}</section>`}`
}

/** The findings that determine the health of a service. */
function findingsAbout(diagnosis: readonly Finding[], service: ObservedService): readonly Finding[] {
  const keys = new Set([...findingsOfService(service).map(({ key }) => key), `late calls ${service.participant}`])
  return diagnosis.filter(({ key, services }) => keys.has(key) || services?.includes(service.participant))
}

function writeInstances(instances: readonly RunningInstance[]): Markup {
  const rows = instances.map(({ instance, process = instance, isStopping, version, store = '–', open, prepared }) => [
    markup`${process}${isStopping && markup`<small>Stopping</small>`}`,
    version,
    store,
    amount(open),
    amount(prepared),
  ])
  return markup`<h2>Instances</h2>${writeTable(['Process', 'Version', 'Database', 'Open branches', 'Prepared branches'], rows)}`
}

/** All instances of a service read the same outbox, so their numbers are not added up. */
function writeOutbox({ participant: name, instances }: ObservedService): Markup {
  const reports = instances.flatMap(({ calls }) => calls ?? [])
  if (reports.length === 0) return markup`<h2>Outbox</h2><p>No instance reports an outbox.</p>`
  const highest = (field: 'due' | 'dueForMs' | 'failed'): number => Math.max(...reports.map((each) => each[field] ?? 0))
  const isCounted = reports.some(({ due }) => due !== undefined)
  const [worst] = reports.flatMap(({ failing }) => failing ?? []).toSorted((one, other) => other.tries - one.tries)
  const failing =
    worst && markup`<bdi>${worst.operation}</bdi> has failed ${count(worst.tries, 'time')} (<bdi>${worst.code}</bdi>)`
  return markup`<h2>Outbox</h2>${writeFacts({
    Due: isCounted ? amount(highest('due')) : 'Unknown',
    'Overdue for': highest('dueForMs') > 0 ? age(highest('dueForMs')) : undefined,
    'Failed or stopped': amount(highest('failed')),
    'Being retried': describeRetried(instances),
    Failing: failing ?? (isCounted ? 'None' : 'Unknown'),
  })}<p class="counts"><a href="${pathOf({ kind: 'calls', name })}">Show the deferred calls</a></p>`
}

/** An instance checks only a few calls, so the number is a lower bound. */
export function describeRetried(instances: readonly RunningInstance[]): string {
  const most = Math.max(0, ...instances.map(({ calls }) => calls?.retried ?? (calls?.failing ? 1 : 0)))
  if (most > 0) return `${amount(most)} or more`
  return instances.some(({ calls }) => calls?.due !== undefined) ? '0' : 'Unknown'
}

function writeErrors(instances: readonly RunningInstance[]): Markup {
  const rows = instances
    .flatMap(({ instance, process = instance, errors = [] }) => errors.map((error) => ({ ...error, process })))
    .toSorted((one, other) => one.ageMs - other.ageMs)
    .map(({ code, operation = '–', message, count: number, ageMs, process }) => [
      markup`<span class="message">${message}</span><small>${code}</small>`,
      operation,
      amount(number),
      `${age(ageMs)}\u00a0ago`,
      process,
    ])
  const table = writeTable(['Error', 'Operation', 'Count', 'Latest', 'Process'], rows)
  return markup`<h2>Recent errors</h2>${rows.length > 0 ? table : markup`<p>No instance has reported an error in the last 15 minutes.</p>`}`
}
