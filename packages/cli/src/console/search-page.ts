import { describeOutcome, type SearchResult, searchNotes } from '../commands/transaction-search.ts'
import { type Markup, markup } from '../markup.ts'
import { idInText } from '../requests/typed-ids.ts'
import { type Page, pathOf, writeText } from './page.ts'
import { type RunCommand, reasonOf } from './run-command.ts'

/**
 * Lists the transactions that match a text. If the text contains a transaction id, returns the address of that
 * transaction's page instead.
 */
export async function searchPage(text: string, run: RunCommand, group: string): Promise<Page | string> {
  const id = idInText(text)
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
    main: markup`<main class="subject"><h1>Search</h1>${form}${body}</main>`,
  }
}

function writeMatches(result: SearchResult): Markup {
  const titles = ['Label', 'Outcome', 'Time', 'Transaction'].map((title) => markup`<th scope="col">${title}</th>`)
  const rows = result.transactions.map(
    (match) =>
      markup`<tr><td><bdi>${match.about ?? ''}</bdi></td><td>${describeOutcome(match)}</td><td>${match.at ?? ''}</td><td><a href="${pathOf({ kind: 'transaction', name: match.id })}">${match.id}</a></td></tr>`,
  )
  return markup`${rows.length > 0 && markup`<div class="wide"><table><thead><tr>${titles}</tr></thead><tbody>${rows}</tbody></table></div>`}
${searchNotes(result).map((note) => markup`<p>${note}</p>`)}`
}

/**
 * Shows what the client has reported of a transaction that has no record. A reported outcome takes the place of
 * `explanation`, which is then collapsed.
 */
export async function withClientReport(id: string, run: RunCommand, explanation: Markup): Promise<Markup> {
  const { out } = await run('txn', 'search', '--json', '--', id)
  const [match] = out === '' ? [] : (JSON.parse(out) as SearchResult).transactions
  if (match?.source !== 'client') return explanation
  return markup`<dl><div><dt>Label</dt><dd>${match.about ?? ''}</dd></div><div><dt>Outcome</dt><dd>${describeOutcome(match)}</dd></div><div><dt>Reported</dt><dd>${match.at ?? ''}</dd></div></dl>
${match.outcome === 'in-doubt' ? explanation : markup`<details><summary>Why there is no timeline</summary>${explanation}</details>`}`
}
