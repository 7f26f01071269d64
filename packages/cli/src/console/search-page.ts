import { describeOutcome, type SearchResult, searchNotes } from '../commands/transaction-search.ts'
import { listReported } from '../findings/abort-reasons.ts'
import { leaderReport, type Observation } from '../findings/observation.ts'
import { type Markup, markup } from '../markup.ts'
import { idInText, searchText, shortId } from '../requests/typed-ids.ts'
import { time, writeTable } from './elements.ts'
import { type Page, pathOf, writeText } from './page.ts'
import { type RunCommand, reasonOf } from './run-command.ts'

/**
 * Lists the transactions that match a text. If the text names one transaction by its id, returns the address of that
 * transaction's page instead.
 */
export async function searchPage(
  text: string,
  run: RunCommand,
  group: string,
  observed?: Observation,
): Promise<Page | string> {
  const id = idInText(text) ?? (observed && expandShortId(text, observed))
  if (id !== undefined) return pathOf({ kind: 'transaction', name: id })
  const result = text.trim() === '' ? undefined : await run('txn', 'search', '--json', `--group=${group}`, '--', text)
  const body =
    result &&
    (result.out === ''
      ? markup`<p>${writeText(reasonOf(result))}</p>`
      : writeMatches(JSON.parse(result.out) as SearchResult))
  const form = markup`<form class="search" role="search" aria-label="Search again"><label>Label or id <input name="q" required value="${text}" spellcheck="false"></label><button>Search</button></form>`
  return {
    title: 'Search',
    at: '/transaction',
    refresh: 'on-reload', // a search may keep the leader busy for seconds
    main: markup`<main class="subject"><h1>Search</h1>${form}${body}</main>`,
  }
}

/** The lists show short ids of transactions without a record or a label, which the group's search does not have. */
function expandShortId(text: string, observed: Observation): string | undefined {
  const { inDoubt = [], collecting = [] } = leaderReport(observed) ?? {}
  const wanted = `…${searchText(text).toLowerCase()}`
  return [...listReported(observed), ...inDoubt, ...collecting].find(({ id }) => shortId(id) === wanted)?.id
}

function writeMatches(result: SearchResult): Markup {
  const rows = result.transactions.map((match) => [
    markup`<bdi>${match.about ?? ''}</bdi>`,
    describeOutcome(match),
    time(match.at),
    markup`<a href="${pathOf({ kind: 'transaction', name: match.id })}">${match.id}</a>`,
  ])
  return markup`${rows.length > 0 && writeTable(['Label', 'Outcome', 'Time', 'Transaction'], rows)}
${searchNotes(result).map((note) => markup`<p class="counts">${note}</p>`)}`
}
