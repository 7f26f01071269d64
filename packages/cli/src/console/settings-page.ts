import type { ShownSetting } from '../commands/setting.ts'
import { type Markup, markup } from '../markup.ts'
import { time, writePager, writeTable } from './elements.ts'
import { type Page, writeText } from './page.ts'
import { type RunCommand, reasonOf } from './run-command.ts'

/** Each setting takes a request, and a group may have 100,000. */
const settingsPerPage = 50

/** Characters of a value that are shown. */
const maxValueLength = 500

/** Lists the settings that follow `after` of the query. NATS decides whether the console's login may read them. */
export async function settingsPage(query: URLSearchParams, run: RunCommand, group: string): Promise<Page> {
  const after = query.get('after')
  const paging = [`--limit=${settingsPerPage + 1}`, ...(after ? [`--after=${after}`] : [])]
  const result = await run('setting', 'list', '--json', `--group=${group}`, ...paging)
  const body =
    result.out === ''
      ? markup`<p>The settings are unknown. ${writeText(reasonOf(result))}</p>`
      : writeSettings((JSON.parse(result.out) as { readonly settings: readonly ShownSetting[] }).settings, query)
  const main = markup`<main class="subject"><h1>Settings</h1>${body}</main>`
  return { title: 'Settings', at: '/settings', refresh: 'slowly', main }
}

function writeSettings(settings: readonly ShownSetting[], query: URLSearchParams): Markup {
  const rows = settings.slice(0, settingsPerPage).map(({ name, value, revision, changed }) => {
    const text = JSON.stringify(value)
    return [
      name,
      markup`<code>${text.slice(0, maxValueLength)}</code>${text.length > maxValueLength && markup`<small>The value is cut. <code>verdict setting get</code> prints all of it.</small>`}`,
      String(revision),
      changed ? markup`${changed.because}<small>${changed.by}, ${time(changed.at)}</small>` : '–',
    ]
  })
  const next = settings.length > settingsPerPage ? settings[settingsPerPage - 1]?.name : undefined
  return markup`${rows.length > 0 ? writeTable(['Setting', 'Value', 'Revision', 'Last change'], rows) : markup`<p>There are no ${query.get('after') ? 'more ' : ''}settings.</p>`}
<p class="counts">Change a setting with <code>verdict setting set</code>.${writePager('settings', query, next)}</p>`
}
