import type { DoctorReport } from '../commands/doctor.ts'
import { type Markup, markup } from '../markup.ts'
import { type Page, writeText } from './page.ts'
import { type RunCommand, reasonOf } from './run-command.ts'

/** Shows the findings of `verdict doctor`, including problems that do not block anything yet. */
export async function checksPage(run: RunCommand, group: string): Promise<Page> {
  const result = await run('doctor', '--json', `--group=${group}`)
  const body =
    result.out === '' ? markup`<p>${reasonOf(result)}</p>` : writeReport(JSON.parse(result.out) as DoctorReport)
  return {
    title: 'Health checks',
    at: '/checks',
    refresh: 'slowly',
    main: markup`<main class="subject"><h1>Health checks</h1>${body}</main>`,
  }
}

const levels = { act: 'Action needed', wait: 'Can wait' } as const

function writeReport({ findings, passed, skipped, notices = [] }: DoctorReport): Markup {
  const rows = findings.map(
    ({ level, finding, cure, unknown }) =>
      markup`<div data-level="${level}"><dt>${unknown ? 'Unknown' : levels[level]}</dt><dd>${writeText(finding)}<p class="effect">${writeText(cure)}</p></dd></div>`,
  )
  return markup`<dl class="checks">${rows}${notices.map((notice) => markup`<div data-level="notice"><dt>Notice</dt><dd>${notice}</dd></div>`)}</dl>
${passed.length > 0 && markup`<p class="counts">Checks passed: ${passed.join(', ')}</p>`}
${skipped.length > 0 && markup`<p class="counts">Skipped, because no data is available: ${skipped.join(', ')}</p>`}`
}
