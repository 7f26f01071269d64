import { maxListedSchedules, maxReportedSchedules } from '@verdict/protocol/internal'
import type { Observation } from '../findings/observation.ts'
import { type Markup, markup } from '../markup.ts'
import { age, time, writeTable } from './elements.ts'
import { linkToManual } from './manual-page.ts'
import { type Page, pathOf } from './page.ts'

export function schedulesPage(observed: Observation): Page {
  const main = markup`<main class="subject"><h1>Schedules</h1>${writeSchedules(observed)}
<p class="counts">Only running instances report their schedules, up to ${maxReportedSchedules} each and ${maxListedSchedules.toLocaleString('en')} in all. A service's name leads to its waiting and failed runs. See the manual: ${linkToManual('docs/guides/schedules.md#why-a-schedule-does-not-run')}</p></main>`
  return { title: 'Schedules', at: '/schedules', main }
}

/** Writes a row for each schedule, or several if its instances have different expressions. */
export function writeSchedules({ instances }: Observation): Markup {
  const reported = (instances ?? []).flatMap(({ participant, schedules = [] }) =>
    schedules.map((schedule) => ({ ...schedule, participant })),
  )
  const rows = [...Map.groupBy(reported, ({ participant, operation, text }) => `${participant} ${operation} ${text}`)]
    .toSorted(([one], [other]) => one.localeCompare(other))
    .map(([, same]) => {
      const { participant = '', operation = '', text, nextAtMs } = same[0] ?? {}
      // The leader lists a schedule for only one instance, but any instance may have run it.
      const [error] = (instances ?? [])
        .filter((instance) => instance.participant === participant)
        .flatMap(({ errors = [] }) => errors.filter((recent) => recent.operation === operation))
        .toSorted((one, other) => one.ageMs - other.ageMs)
      return [
        markup`<a href="${pathOf({ kind: 'calls', name: participant })}">${participant}</a>`,
        operation,
        markup`<code>${text}</code>`,
        nextAtMs === undefined ? '–' : time(nextAtMs),
        [...new Set(same.map(({ problem = 'active' }) => problem))].join(', '),
        error === undefined ? '–' : `${error.code}, ${age(error.ageMs)} ago`,
      ]
    })
  const none = instances
    ? 'No running service reports a schedule.'
    : 'The schedules are unknown, because no leader has listed the services.'
  const titles = ['Service', 'Operation', 'Schedule', 'Next time', 'State', 'Recent error']
  return markup`<div>${rows.length > 0 ? writeTable(titles, rows) : markup`<p>${none}</p>`}</div>`
}
