import type { Finding, SuggestedCommand } from '../findings/finding.ts'
import { type Markup, markup } from '../markup.ts'
import { age } from './elements.ts'
import { linkToManual } from './manual-page.ts'
import { pathOf, writeText } from './page.ts'

const levels = { act: 'Action needed', wait: 'Waiting', notice: 'Notice', well: 'Healthy' } as const

/** The severity of a finding in words. */
export function labelOf({ level, isUnknown }: Finding): string {
  return isUnknown ? 'Unknown' : levels[level]
}

/** Writes what a finding means, and what to do about it. */
export function writeDetails({ data, blocked, recovery, action, command, warning, quote, manual }: Finding): Markup {
  return markup`${quote && markup`<blockquote><cite>${quote.by}</cite> ${quote.text}</blockquote>`}
<dl>${data !== undefined && markup`<div><dt>Data safety</dt><dd>${data}</dd></div>`}
${blocked !== undefined && markup`<div><dt>Impact</dt><dd>${blocked}</dd></div>`}
${recovery !== undefined && markup`<div><dt>Automatic recovery</dt><dd>${recovery}</dd></div>`}
<div><dt>Action needed</dt><dd>${writeText(action)}${command && writeCommand(command)}${warning !== undefined && markup`<p class="never">${warning}</p>`}${manual !== undefined && markup`<p class="effect">See the manual: ${linkToManual(manual)}</p>`}</dd></div></dl>`
}

function writeCommand({ text, effect, about }: SuggestedCommand): Markup {
  const words = text.split(' ').map((word) => markup`<span>${word}</span> `)
  return markup`<div class="command"><code>${words}</code><button type="button" data-copy="${text}">Copy</button></div>
<p class="effect">${writeText(effect)}${about && markup` <a href="${pathOf(about)}">Run it in the console</a>`}</p>`
}

/** Writes a finding as one line that opens to its details. */
export function writeCollapsed(finding: Finding): Markup {
  const { key, level, summary, sinceMs } = finding
  const duration = sinceMs !== undefined && markup`<small>${age(sinceMs)}</small>`
  return markup`<details class="also" id="${key}" data-level="${level}"><summary><span><span class="${finding.isUnknown ? 'kind' : 'unseen'}">${labelOf(finding)}: </span>${summary}</span> ${duration}</summary>${writeDetails(finding)}</details>`
}
