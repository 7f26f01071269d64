import { parseId, type StatusReport, type TransactionId } from '@verdict/protocol'
import { withoutRaisedText } from '@verdict/protocol/internal'
import {
  describeMissingBranches,
  describeOnePhase,
  describeUnconfirmed,
  type RecordedTransaction,
  type ShownTransaction,
} from '../commands/transaction.ts'
import { describeOutcome, type FoundTransaction, type SearchResult } from '../commands/transaction-search.ts'
import { describeServices, explainAbort, listReported } from '../findings/abort-reasons.ts'
import { list, recoverFirstAdvice } from '../findings/finding.ts'
import { leaderReport } from '../findings/observation.ts'
import { type Markup, markup } from '../markup.ts'
import { foldRepeats, lanesOf, type Picture, textOf } from '../picture/picture.ts'
import { drawSvg } from '../picture/svg.ts'
import type { Offer } from './actions.ts'
import { time, writeFacts, writeTable } from './elements.ts'
import { writeText } from './page.ts'
import { type RunCommand, reasonOf } from './run-command.ts'
import type { SubjectOptions, SubjectView } from './subject.ts'
import { writeReported } from './transactions-page.ts'

const unknownTimeline = markup`<h2>Timeline</h2><p>The timeline is unknown, because the leader keeps notes on only a sample of the transactions.</p>`

/** Shows the record of a transaction, or else what its client has reported. */
export async function viewTransaction(typed: string, { run, observed }: SubjectOptions): Promise<SubjectView> {
  const found = await run('txn', 'show', '--json', '--', typed)
  if (found.out === '') return { body: markup`<p>${writeText(reasonOf(found))}</p>` }
  const shown = JSON.parse(found.out) as ShownTransaction
  const id = shown.id as TransactionId
  const picture = await writePicture(id, run)
  const reported = writeReported(observed, id)
  const leader = leaderReport(observed)
  if (shown.recorded) {
    const waitingFor = leader?.inDoubt.find((each) => each.id === id)?.waitingFor
    const view = { body: writeRecord(shown, leader), history: markup`${picture ?? unknownTimeline}${reported}` }
    if (shown.settled) return { ...view, offers: offersForTroubles(id, leader) }
    const hazardous = shown.hazards.toSorted((a, b) => Number(a.resolved !== null) - Number(b.resolved !== null))
    const troubled = [...hazardous.map(({ participant }) => participant), ...quarantinedIn(id, leader)]
    const awaited = waitingFor ?? shown.branches.map(({ participant }) => participant)
    const silent = awaited.filter((name) => !troubled.includes(name))
    return { ...view, offers: [offerToResolve(troubled, silent), { name: 'retry' }] }
  }
  const explanation = markup`<p>${writeText(reasonOf(found))}</p>`
  const match = reported === undefined ? await searchReport(id, run) : undefined
  const { outcome = 'in-doubt' } = match ?? listReported(observed).find((each) => each.id === id) ?? {}
  const isPending = [...(leader?.collecting ?? []), ...(leader?.unaccounted ?? [])].some((each) => each.id === id)
  // Without a pending commit the group can abort only a kept id, because no participant decides that one alone.
  const canAbort = isPending || (shown.found === 'none' && parseId(id).mark === 'kept' && outcome === 'in-doubt')
  const isExplained = outcome !== 'in-doubt' && !isPending
  return {
    body: markup`${reported}${match && writeMatch(id, match)}${isExplained ? markup`<details class="counts"><summary>Why there is no ${picture ? 'record' : 'timeline'}</summary>${explanation}</details>` : explanation}`,
    offers: [...offersForTroubles(id, leader), ...(canAbort ? [{ name: 'abort' } as const] : [])],
    ...(picture && { history: picture }),
  }
}

function quarantinedIn(id: string, leader: StatusReport | undefined): readonly string[] {
  const troubles = leader?.troubles.filter((each) => each.id === id && each.kind === 'quarantined') ?? []
  return troubles.flatMap(({ participant }) => participant ?? [])
}

/** The commands that the findings recommend for a stuck transaction, which need not have a record. */
function offersForTroubles(id: string, leader: StatusReport | undefined): readonly Offer[] {
  const quarantined = quarantinedIn(id, leader)
  const isPoisoned = leader?.troubles.some((each) => each.id === id && each.kind === 'poisoned')
  return [
    ...(quarantined.length > 0 ? [offerToResolve(quarantined)] : []),
    ...(isPoisoned ? [{ name: 'retry' } as const] : []),
  ]
}

/** @param silent the services that have reported nothing, and whose branches may be prepared */
function offerToResolve(troubled: readonly string[], silent: readonly string[] = []): Offer {
  const options = [...new Set([...troubled, ...silent])].map((each) => markup`<option>${each}</option>`)
  const advice = silent.length > 0 && markup`<p>${writeText(recoverFirstAdvice(silent))}</p>`
  const more = markup`${advice}<label>Service <select name="participant">${options}</select></label>
<label class="check"><input type="checkbox" name="gone"> Its database is permanently lost, so the group may delete its record.</label>`
  return { name: 'resolve', more }
}

/** The search keeps the report of a labelled transaction for longer than the list of recent transactions does. */
async function searchReport(id: string, run: RunCommand): Promise<FoundTransaction | undefined> {
  const { out } = await run('txn', 'search', '--json', '--', id)
  return out === ''
    ? undefined
    : (JSON.parse(out) as SearchResult).transactions.find(({ source }) => source === 'client')
}

function writeMatch(id: TransactionId, match: FoundTransaction): Markup {
  const [cause, remedy] = match.code === undefined ? [] : explainAbort({ ...match, id })
  return writeFacts({
    Label: match.about ?? undefined,
    Outcome: describeOutcome(match),
    Cause: cause,
    'What to do': remedy && markup`${writeText(remedy)}`,
    Services: describeServices({ ...match, id }),
    Reported: match.at === null ? undefined : time(match.at),
  })
}

function describeFinished(shown: RecordedTransaction, leader: StatusReport | undefined): string {
  const unconfirmed = describeUnconfirmed(shown)
  if (!shown.settled) return `${describeUnfinished(shown, leader)} ${unconfirmed ?? ''}`.trim()
  return unconfirmed ? `${unconfirmed} The group no longer waits.` : 'Every service has applied the outcome.'
}

/** The leader lists only the oldest transactions. Of the others it is known only which services are behind. */
function describeUnfinished({ id, branches }: RecordedTransaction, leader: StatusReport | undefined): string {
  const waitingFor = leader?.inDoubt.find((each) => each.id === id)?.waitingFor
  const suspects = branches
    .map(({ participant }) => participant)
    .filter((name) => leader?.awaited?.some(({ participant }) => participant === name))
  if (waitingFor === undefined)
    return `Not every service is known to have applied the outcome.${suspects.length > 0 ? ` The group is waiting for ${list(suspects, 'and')} in this or other transactions.` : ''}`
  if (waitingFor.length === 0) return 'No service is awaited, but the transaction is not settled yet.'
  return `${list(waitingFor, 'and')} ${waitingFor.length === 1 ? 'has' : 'have'} not applied the outcome yet.`
}

/** What happened in a transaction, if the leader has notes of it. */
async function writePicture(id: string, run: RunCommand): Promise<Markup | undefined> {
  const { out } = await run('txn', 'show', '--picture', '--json', '--', id)
  if (out === '') return undefined
  const picture = foldRepeats(inPlainWords(JSON.parse(out) as Picture))
  return markup`<h2>Timeline</h2><div class="wide">${drawSvg(picture)}</div>
<details><summary>As a table</summary>${writeEvents(picture)}</details>`
}

/** Replaces the names of the protocol, which the command line keeps because scripts may read them. */
function inPlainWords(picture: Picture): Picture {
  const events = picture.events.map((event) => (event.text === 'seal' ? { ...event, text: 'prepare' } : event))
  const lanes = picture.lanes.map((lane) => (lane.kind === 'replica' ? { ...lane, title: 'coordinator' } : lane))
  return { ...picture, events, lanes }
}

/** The events of the picture as a table, for screen readers. */
function writeEvents({ events }: Picture): Markup {
  const [{ at: begin } = { at: 0 }] = events
  const rows = events.map((event) => {
    const [from = '', to = ''] = lanesOf(event)
    return [(event.at - begin).toFixed(1), from, to, textOf(event)]
  })
  return writeTable(['ms', 'From', 'To', 'Event'], rows)
}

function writeRecord(shown: RecordedTransaction, leader: StatusReport | undefined): Markup {
  const { id, about, outcome, traceparent, decidedAt, onePhase, reason, actor, branches, hazards } = shown
  const by =
    actor.kind === 'owner'
      ? undefined
      : `${actor.name}${actor.kind === 'operator' ? `, an operator (as ${actor.as})` : ''}`
  const votes = branches.map(({ participant, vote }) => [participant, onePhase ? '-' : vote])
  const missing = describeMissingBranches(shown)
  const found = hazards.map(({ participant, kind, note, resolved }) => [
    participant,
    `${kind}. ${note}`,
    resolved === null ? 'open' : markup`resolved by ${resolved.by} at ${time(resolved.at)}: ${resolved.because}`,
  ])
  return markup`${writeFacts({
    Id: id,
    Label: about ?? undefined,
    Outcome: outcome,
    Decided: describeOnePhase({ branches, ...(onePhase && { onePhase }) }) ?? time(decidedAt),
    By: by,
    Reason:
      reason === null
        ? undefined
        : `${reason.participant ?? ''} ${withoutRaisedText(reason.message)} (${reason.code})`.trim(),
    Trace: traceparent?.split('-')[1],
    Finished: describeFinished(shown, leader),
  })}
${hazards.length > 0 && markup`<h2>Hazards</h2>${writeTable(['Service', 'What was found', 'State'], found)}`}
<h2>Services</h2>${votes.length > 0 && writeTable(['Service', 'Vote'], votes)}${missing && markup`<p class="counts">${missing}</p>`}`
}
