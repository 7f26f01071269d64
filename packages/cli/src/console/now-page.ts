import type { StatusReport } from '@verdict/protocol'
import { judge } from '../findings/diagnose.ts'
import { count, type Finding, type SuggestedCommand } from '../findings/finding.ts'
import { leaderReport, type Observation, type ObservedReplica } from '../findings/observation.ts'
import { type Markup, markup } from '../markup.ts'
import { describeAge } from '../terminal/age.ts'
import { type Page, pathOf, writeText } from './page.ts'

/** The first page: what is wrong, what becomes of it, and what is safe to do. */
export function nowPage(name: string, observed: Observation): Page {
  const [first, ...others] = judge(observed)
  const main = markup`<main data-live data-level="${first.level}" data-key="${first.key}" data-title="${first.sentence}">
<section aria-labelledby="first"><p class="since">${describeSince(first, observed.atMs)}</p>
<h1 id="first">${first.sentence}</h1>${writeAnswers(first)}</section>
${others.length > 0 && markup`<section aria-labelledby="also"><h2 id="also">Other findings</h2>${others.slice(0, maxRows).map(writeClosed)}</section>`}
${writeGroup(name, observed)}</main>`
  return { title: first.sentence, at: '/', main }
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

function writeAnswers({ data, blocked, itself, you, command, never, said, manual }: Finding): Markup {
  return markup`${said && markup`<blockquote><cite>${said.by}</cite> ${said.text}</blockquote>`}
<dl><div><dt>Data safety</dt><dd>${data}</dd></div>
<div><dt>Impact</dt><dd>${blocked}</dd></div>
<div><dt>Automatic recovery</dt><dd>${itself}</dd></div>
<div><dt>Action needed</dt><dd>${writeText(you)}${command && writeCommand(command)}${never !== undefined && markup`<p class="never">${never}</p>`}${manual !== undefined && markup`<p class="effect">See the manual: <i>${manual}</i></p>`}</dd></div></dl>`
}

function writeCommand({ text, effect, about }: SuggestedCommand): Markup {
  const words = text.split(' ').map((word) => markup`<span>${word}</span> `)
  return markup`<div class="command"><code>${words}</code><button type="button" data-copy="${text}">Copy</button></div>
<p class="effect">${writeText(effect)}${about && markup` <a href="${pathOf(about)}">Run it in the console</a>`}</p>`
}

function writeClosed(finding: Finding): Markup {
  const { key, level, sentence, sinceMs } = finding
  const duration = sinceMs !== undefined && markup`<small>${age(sinceMs)}</small>`
  return markup`<details class="also" id="${key}" data-level="${level}"><summary><span><span class="unseen">${states[level]}: </span>${sentence}</span> ${duration}</summary>${writeAnswers(finding)}</details>`
}

function writeGroup(name: string, observed: Observation): Markup {
  const leader = leaderReport(observed)
  return markup`<section aria-labelledby="group"><h2 id="group">Group ${name}</h2>
<ul class="replicas">${observed.replicas.map((each) => writeReplica(each, observed.unseen === undefined))}</ul>${leader && markup`<p class="counts">${describeCounts(leader)}</p>`}</section>`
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

function writeReplica({ replica, isLearner, report, silentMs }: ObservedReplica, wasAsked: boolean): Markup {
  const silent = silentMs === undefined ? (wasAsked ? 'no answer' : 'not known') : `silent for ${age(silentMs)}`
  const state = report === undefined ? silent : isLearner ? 'learner, has no vote' : roles[report.role]
  return markup`<li data-role="${report?.role ?? 'silent'}"><b>${replica}</b> <span>${state}</span></li>`
}
