import { type ActivitySummary, otherAborts } from '@verdict/protocol/internal'
import type { Observation } from '../findings/observation.ts'
import { type Markup, markup } from '../markup.ts'
import { age, writeTable } from './elements.ts'
import { type Page, pathOf } from './page.ts'

/** Links an abort code to its examples. */
export function linkToAborts(code: string): Markup {
  const query = code === otherAborts ? '' : `?${new URLSearchParams({ code }).toString()}`
  return markup`<a href="aborts${query}">${code}</a>`
}

/** Lists examples of the transactions that were aborted with a code, or with any code if it is null. */
export function abortsPage({ activity }: Observation, code: string | null): Page {
  const title = code === null ? 'Aborted transactions' : `Transactions aborted with ${code}`
  const examples = activity?.examples?.filter((example) => code === null || example.code === code) ?? []
  const body =
    examples.length > 0
      ? writeExamples(examples)
      : markup`<p>No example from the last 15 minutes is known. Clients and replicas before release 0.5 provide none.</p>`
  const main = markup`<main class="subject"><h1>${title}</h1>${body}
<p class="counts">Clients report only a few examples. They leave out the messages of refusals and of their own errors, which may contain data of customers, so search your logs for the id.</p></main>`
  return { title, at: '/transaction', main }
}

/** Shows why a transaction was aborted, if it is one of the examples. Most aborts leave no record in the group. */
export function writeExampleOf({ activity }: Observation, id: string): Markup | false {
  const examples = activity?.examples?.filter((example) => example.id === id) ?? []
  return (
    examples.length > 0 &&
    markup`<h2>Aborted attempt, as reported by the client</h2>${writeExamples(examples)}<h2>Record</h2>`
  )
}

function writeExamples(examples: NonNullable<ActivitySummary['examples']>): Markup {
  const rows = examples.map(({ id, ageMs, owner, participant = '–', operation, code, detail, about }) => [
    `${age(ageMs)}\u00a0ago`,
    owner,
    markup`${participant}<small>${operation}</small>`,
    markup`<span class="message">${code}<small>${detail}</small></span>`,
    markup`<a class="message" href="${pathOf({ kind: 'transaction', name: id })}">${id}</a><small>${about}</small>`,
  ])
  return writeTable(['Reported', 'Client', 'Service', 'Reason', 'Transaction'], rows)
}
