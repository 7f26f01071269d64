import type { StatusReport } from '@verdict/protocol'
import { deadlockManual, describeDeadlocks } from '../findings/deadlocks.ts'
import { diagnose } from '../findings/diagnose.ts'
import { count, type Finding } from '../findings/finding.ts'
import { givenName } from '../findings/network.ts'
import { leaderReport, type Observation, type ObservedReplica } from '../findings/observation.ts'
import { toleranceOf } from '../findings/tolerance.ts'
import { type Markup, markup } from '../markup.ts'
import { writeActivity } from './activity-view.ts'
import { age, time } from './elements.ts'
import { labelOf, writeCollapsed, writeDetails } from './finding-view.ts'
import { linkToManual } from './manual-page.ts'
import type { Page } from './page.ts'
import { writeServiceRow } from './services-page.ts'

/**
 * The home page, which shows the current problems and what to do about them, then the recent transactions, the services
 * and the replicas.
 */
export function overviewPage(name: string, observed: Observation): Page {
  const [first, ...others] = diagnose(observed)
  const main = markup`<main data-level="${first.level}" data-key="${first.key}" data-title="${first.summary}">
<section aria-labelledby="first"><p class="since">${describeSince(first, observed.atMs)}</p>
<h1 id="first">${first.summary}</h1>${writeDetails(first)}</section>
${others.length > 0 && markup`<section aria-labelledby="also"><h2 id="also">Other findings</h2>${others.slice(0, maxRows).map(writeCollapsed)}</section>`}
${writeActivity(observed)}${writeDeadlocks(observed)}${writeServiceRow(observed)}${writeGroup(name, observed)}</main>`
  return { title: first.summary, at: '/', main }
}

/**
 * Writes the line that every page has. It begins with what the group survives, because a worse finding about a service
 * must not hide that a server is down.
 */
export function writeGroupState(observed: Observation): Markup {
  const [first] = diagnose(observed)
  const { failures, planned = 0 } = toleranceOf(observed) ?? {}
  const tolerance =
    failures === 0
      ? 'If one more replica fails, the group stops.'
      : `The group can lose ${count(failures ?? 0, 'replica')}.`
  const advice = first.key === 'leaderless' && ` ${first.action}`
  const isUrgent = first.level === 'act' || first.level === 'wait'
  return markup`<a id="state" href="./" data-level="${first.level}"><b class="since">${labelOf(first)}</b> <span>${planned > 0 && `${tolerance} `}${first.summary}${advice}</span> <u>${isUrgent ? 'What to do' : 'Details'}</u></a>`
}

/** Most rows of a list. */
const maxRows = 50

function describeSince(finding: Finding, atMs: number): Markup {
  const { sinceMs } = finding
  if (sinceMs === undefined) return markup`${labelOf(finding)} · ${time(atMs, 'minutes')}`
  return markup`${labelOf(finding)} since ${time(atMs - sinceMs, 'minutes')} · ${age(sinceMs)}`
}

function writeDeadlocks(observed: Observation): Markup | undefined {
  const deadlocks = leaderReport(observed)?.deadlocks
  return (
    deadlocks &&
    markup`<p class="counts">${describeDeadlocks(deadlocks)} See the manual: ${linkToManual(deadlockManual)}</p>`
  )
}

function writeGroup(name: string, observed: Observation): Markup {
  const leader = leaderReport(observed)
  return markup`<section aria-labelledby="group"><h2 id="group">Coordinator group ${name}</h2>
<ul class="replicas">${observed.replicas.map((each) => writeReplica(each, observed))}</ul>${leader && markup`<p class="counts">${describeCounts(leader)}</p>`}</section>`
}

function describeCounts({ underway, unsettled, hazardous }: StatusReport): string {
  const numbers = [underway, unsettled].map((each) => each.toLocaleString('en'))
  return `${numbers[0]} in progress · ${numbers[1]} decided, not yet applied everywhere · ${count(hazardous, 'hazard')}`
}

const roles = {
  leader: 'Leader',
  follower: 'Follower',
  candidate: 'Candidate',
  'pre-candidate': 'Candidate',
} as const

function writeReplica({ replica, isLearner, report, silentMs }: ObservedReplica, observed: Observation): Markup {
  const name = givenName(observed, replica)
  const wasQueried = observed.unreachable === undefined
  const silent = silentMs === undefined ? (wasQueried ? 'No answer' : 'Unknown') : `No answer for ${age(silentMs)}`
  const state = report === undefined ? silent : isLearner ? 'Learner (no vote)' : roles[report.role]
  return markup`<li data-role="${report?.role ?? 'silent'}"><b>${name}</b> <span>${state}</span>${!name.includes(replica) && markup` <small>${replica}</small>`}</li>`
}
