import type { StatusReport } from '@verdict/protocol'
import { diagnose } from '../findings/diagnose.ts'
import { count, type Finding, type SuggestedCommand } from '../findings/finding.ts'
import { leaderReport, type Observation, type ObservedReplica } from '../findings/observation.ts'
import { type Markup, markup } from '../markup.ts'
import { describeAge } from '../terminal/age.ts'
import { type Page, pathOf, writeText } from './page.ts'

/** The home page, which shows the current problems, how they are recovered from, and which actions are safe. */
export function nowPage(name: string, observed: Observation): Page {
  const [first, ...others] = diagnose(observed)
  const main = markup`<main data-live data-level="${first.level}" data-key="${first.key}" data-title="${first.summary}">
<section aria-labelledby="first"><p class="since">${describeSince(first, observed.atMs)}</p>
<h1 id="first">${first.summary}</h1>${writeDetails(first)}</section>
${others.length > 0 && markup`<section aria-labelledby="also"><h2 id="also">Other findings</h2>${others.slice(0, maxRows).map(writeCollapsed)}</section>`}
${writeGroup(name, observed)}</main>`
  return { title: first.summary, at: '/', main }
}

/** Most rows of a list. */
const maxRows = 50

/** An age, whose number and unit stay on one line. */
function age(ms: number): string {
  return describeAge(ms).replace(' ', '\u00a0')
}

const states = { act: 'Action needed', wait: 'Waiting', well: 'Now' } as const

function describeSince({ sinceMs, level }: Finding, atMs: number): string {
  if (sinceMs === undefined) return `${states[level]} · ${clockTime(atMs)}`
  return `${states[level]} since ${clockTime(atMs - sinceMs)} · ${age(sinceMs)}`
}

/** Hours and minutes where the console runs. */
function clockTime(ms: number): string {
  return new Date(ms).toTimeString().slice(0, 5)
}

function writeDetails({ data, blocked, recovery, action, command, warning, quote, manual }: Finding): Markup {
  return markup`${quote && markup`<blockquote><cite>${quote.by}</cite> ${quote.text}</blockquote>`}
<dl>${data !== undefined && markup`<div><dt>Data safety</dt><dd>${data}</dd></div>`}
${blocked !== undefined && markup`<div><dt>Impact</dt><dd>${blocked}</dd></div>`}
${recovery !== undefined && markup`<div><dt>Automatic recovery</dt><dd>${recovery}</dd></div>`}
<div><dt>Action needed</dt><dd>${writeText(action)}${command && writeCommand(command)}${warning !== undefined && markup`<p class="never">${warning}</p>`}${manual !== undefined && markup`<p class="effect">See the manual: <i>${manual}</i></p>`}</dd></div></dl>`
}

function writeCommand({ text, effect, about }: SuggestedCommand): Markup {
  const words = text.split(' ').map((word) => markup`<span>${word}</span> `)
  return markup`<div class="command"><code>${words}</code><button type="button" data-copy="${text}">Copy</button></div>
<p class="effect">${writeText(effect)}${about && markup` <a href="${pathOf(about)}">Run it in the console</a>`}</p>`
}

function writeCollapsed(finding: Finding): Markup {
  const { key, level, summary, sinceMs } = finding
  const duration = sinceMs !== undefined && markup`<small>${age(sinceMs)}</small>`
  return markup`<details class="also" id="${key}" data-level="${level}"><summary><span><span class="unseen">${states[level]}: </span>${summary}</span> ${duration}</summary>${writeDetails(finding)}</details>`
}

function writeGroup(name: string, observed: Observation): Markup {
  const leader = leaderReport(observed)
  return markup`<section aria-labelledby="group"><h2 id="group">Group ${name}</h2>
<ul class="replicas">${observed.replicas.map((each) => writeReplica(each, observed.unreachable === undefined))}</ul>${leader && markup`<p class="counts">${describeCounts(leader)}</p>`}</section>`
}

function describeCounts({ underway, unsettled, hazardous }: StatusReport): string {
  const numbers = [underway, unsettled].map((each) => each.toLocaleString('en'))
  return `${numbers[0]} in progress · ${numbers[1]} decided, not yet applied everywhere · ${count(hazardous, 'hazard')}`
}

const roles = {
  leader: 'leads',
  follower: 'follows',
  candidate: 'looking for a leader',
  'pre-candidate': 'looking for a leader',
} as const

function writeReplica({ replica, isLearner, report, silentMs }: ObservedReplica, wasQueried: boolean): Markup {
  const silent = silentMs === undefined ? (wasQueried ? 'no answer' : 'not known') : `silent for ${age(silentMs)}`
  const state = report === undefined ? silent : isLearner ? 'learner, has no vote' : roles[report.role]
  return markup`<li data-role="${report?.role ?? 'silent'}"><b>${replica}</b> <span>${state}</span></li>`
}
