import { withoutRaisedText } from '@verdict/protocol/internal'
import type { CallList } from '../commands/call-list.ts'
import type { ShownStore } from '../commands/store.ts'
import { describeOnePhase, type RecordedTransaction, type ShownTransaction } from '../commands/transaction.ts'
import type { Subject } from '../findings/finding.ts'
import { callsOf, type Observation } from '../findings/observation.ts'
import { servicesOf } from '../findings/services.ts'
import { type Markup, markup } from '../markup.ts'
import { lanesOf, type Picture, textOf } from '../picture/picture.ts'
import { drawSvg } from '../picture/svg.ts'
import { type ActionName, writeAction } from './actions.ts'
import { writeFacts, writeTable } from './elements.ts'
import { type Page, pathOf } from './page.ts'
import { type RunCommand, reasonOf } from './run-command.ts'
import { withClientReport } from './search-page.ts'
import { writeService, writeServices } from './services-page.ts'
import { writeReported } from './transactions-page.ts'

/** What a page needs to show one subject. */
export interface SubjectOptions {
  readonly run: RunCommand
  /** Name of the group. */
  readonly group: string
  /** Whether the login of NATS lets operator commands through. */
  readonly maySendOrders: boolean
  readonly observed: Observation
  /** The result of the command that was sent from this page. */
  readonly result?: Markup | undefined
}

/** Shows what is recorded of a subject, and then the commands that can be given. */
export async function subjectPage({ kind, name }: Subject, options: SubjectOptions): Promise<Page> {
  const { title, at, write, writeAll } = subjects[kind]
  const body = name === '' ? await writeAll?.(options) : await write(name, options)
  const search =
    title.label !== undefined &&
    markup`<form class="search" role="search"><label>${title.label} <input name="name" required value="${name}" spellcheck="false"></label><button>Show</button></form>`
  const heading = name === '' ? title.page : title.of(name)
  return {
    title: heading,
    at,
    main: markup`<main class="subject"><h1>${heading}</h1>${search}${options.result}${body}</main>`,
  }
}

interface SubjectKind {
  readonly title: { readonly page: string; readonly label?: string; readonly of: (name: string) => string }
  readonly at: NonNullable<Page['at']>
  readonly write: (name: string, options: SubjectOptions) => Markup | Promise<Markup>
  /** What is known of all of them, unless they have a separate page. */
  readonly writeAll?: (options: SubjectOptions) => Markup | Promise<Markup>
}

const subjects: Readonly<Record<Subject['kind'], SubjectKind>> = {
  transaction: {
    title: { page: 'Transactions', label: 'Transaction id', of: () => 'Transaction' },
    at: '/transaction',
    write: writeTransaction,
  },
  calls: {
    title: { page: 'Deferred calls', label: 'Service name', of: (name) => `Deferred calls of ${name}` },
    at: '/calls',
    write: writeCalls,
    writeAll: writeServicesWithCalls,
  },
  store: {
    title: { page: 'Databases', label: 'Service name', of: (name) => `Database of ${name}` },
    at: '/service',
    write: writeStore,
    writeAll: writeInstances,
  },
  service: {
    title: { page: 'Services', of: (name) => `Service ${name}` },
    at: '/service',
    write: writeServiceWithCommands,
    writeAll: ({ observed }) => writeServices(observed),
  },
}

/** Links to the services whose calls the console watches. */
function writeServicesWithCalls({ observed }: SubjectOptions): Markup {
  const calls = callsOf(observed)
  if (calls.length === 0) return markup`<p>No service has reported on its deferred calls yet.</p>`
  const rows = calls.map(({ participant, failed }) => [
    markup`<a href="${pathOf({ kind: 'calls', name: participant })}">${participant}</a>`,
    failed.toLocaleString('en'),
  ])
  return writeTable(['Service', 'Failed'], rows)
}

/** The stores that services use now. The group remembers the one of each. */
function writeInstances({ observed: { instances = [] } }: SubjectOptions): Markup {
  if (instances.length === 0) return markup`<p>No service is running, or none has reported which database it uses.</p>`
  const rows = instances
    .toSorted((one, other) => one.participant.localeCompare(other.participant))
    .map(({ participant, version, store = 'Unknown', prepared }) => [
      markup`<a href="${pathOf({ kind: 'store', name: participant })}">${participant}</a>`,
      version,
      prepared.toLocaleString('en'),
      store,
    ])
  return writeTable(['Service', 'Version', 'Prepared', 'Database'], rows)
}

/** Shown instead of the commands. */
const noCommands: Markup = markup`<p class="effect">Commands are unavailable, because the login of this console lacks operator permissions, the group has no leader, or this page was not opened through the link that <code>verdict console</code> printed.</p>`

function writeServiceWithCommands(name: string, { observed, maySendOrders }: SubjectOptions): Markup {
  const service = servicesOf(observed)?.find(({ participant }) => participant === name)
  const command = maySendOrders ? writeAction(service?.isRetired ? 'restore' : 'retire') : noCommands
  return markup`${writeService(observed, name)}${service && markup`<h2>Commands</h2>${command}`}`
}

async function writeTransaction(id: string, { run, maySendOrders, observed }: SubjectOptions): Promise<Markup> {
  const found = await run('txn', 'show', '--json', '--', id)
  const picture = await writePicture(id, run)
  const shown = found.out === '' ? undefined : (JSON.parse(found.out) as ShownTransaction)
  const reported = writeReported(observed, id)
  if (!shown?.recorded) {
    const explanation = markup`<p>${reasonOf(found)}</p>${picture}${shown?.found === 'none' && markup`<h2>Commands</h2>${maySendOrders ? writeAction('abort') : noCommands}`}`
    if (reported !== undefined && shown !== undefined)
      return markup`${reported}<details class="counts"><summary>Why there is no timeline</summary>${explanation}</details>`
    return shown === undefined ? explanation : await withClientReport(id, run, explanation)
  }
  const participants = shown.branches.map(({ participant }) => participant)
  const hazardous = shown.hazards.find(({ resolved }) => resolved === null)?.participant
  const options = participants.map((each) => markup`<option${each === hazardous && markup` selected`}>${each}</option>`)
  const choice = markup`<label>Service <select name="participant">${options}</select></label>
<label class="check"><input type="checkbox" name="gone"> Its database is permanently lost, so the group may delete its record.</label>`
  return markup`${writeRecord(shown)}${picture}${reported}
${!shown.settled && markup`<h2>Commands</h2>${maySendOrders ? [writeAction('resolve', {}, choice), writeAction('retry')] : noCommands}`}`
}

/** What happened in a transaction, if the leader has notes of it. */
async function writePicture(id: string, run: RunCommand): Promise<Markup | undefined> {
  const { out } = await run('txn', 'show', '--picture', '--json', '--', id)
  if (out === '') return undefined
  const picture = inPlainWords(JSON.parse(out) as Picture)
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

function writeRecord({
  id,
  about,
  outcome,
  settled,
  traceparent,
  decidedAt,
  onePhase,
  reason,
  actor,
  branches,
  hazards,
}: RecordedTransaction): Markup {
  const by =
    actor.kind === 'owner'
      ? undefined
      : `${actor.name}${actor.kind === 'operator' ? `, an operator (as ${actor.as})` : ''}`
  const votes = branches.map(({ participant, vote }) => [participant, onePhase ? '-' : vote])
  const found = hazards.map(({ participant, kind, note, resolved }) => [
    participant,
    `${kind}. ${note}`,
    resolved === null ? 'open' : `resolved by ${resolved.by} at ${resolved.at}: ${resolved.because}`,
  ])
  return markup`${writeFacts({
    Id: id,
    Label: about ?? undefined,
    Outcome: outcome,
    Decided: describeOnePhase({ branches, ...(onePhase && { onePhase }) }) ?? decidedAt,
    By: by,
    Reason:
      reason === null
        ? undefined
        : `${reason.participant ?? ''} ${withoutRaisedText(reason.message)} (${reason.code})`.trim(),
    Trace: traceparent?.split('-')[1],
    Finished: settled
      ? 'Every service has applied the outcome.'
      : 'Not every service is known to have applied the outcome.',
  })}
${hazards.length > 0 && markup`<h2>Hazards</h2>${writeTable(['Service', 'What was found', 'State'], found)}`}
<h2>Services</h2>${writeTable(['Service', 'Vote'], votes)}`
}

async function writeCalls(participant: string, { run, group, maySendOrders }: SubjectOptions): Promise<Markup> {
  const found = await run('call', 'list', '--json', `--group=${group}`, '--', participant)
  if (found.out === '') return markup`<p>${reasonOf(found)}</p>`
  const { waiting, failed, foreign, calls } = JSON.parse(found.out) as CallList
  return markup`<p class="counts">${waiting} waiting · ${failed} failed · ${foreign} of other groups</p>
${failed > 0 && writeAction('try-failed')}${calls.map((call) => writeCall(call, maySendOrders))}`
}

/** Each client may have a call tried again. Only operators may end it. */
function writeCall({ key, operation, state, tries, reason }: CallList['calls'][number], mayEnd: boolean): Markup {
  const ends: readonly ActionName[] = state === 'failed' ? ['undo', 'discard'] : ['stop']
  const ways = ['try' as const, ...(mayEnd ? ends : [])]
  return markup`<section><h2>${operation}</h2><p>${state === 'failed' ? 'Failed' : 'Waiting'} after ${tries} ${tries === 1 ? 'attempt' : 'attempts'}. <code>${key}</code></p>
${reason !== null && markup`<blockquote><cite>${operation}</cite> ${reason}</blockquote>`}${ways.map((way) => writeAction(way, { key }))}</section>`
}

async function writeStore(participant: string, { run, group, maySendOrders }: SubjectOptions): Promise<Markup> {
  if (!maySendOrders) return markup`${noCommands}`
  // Without --yes the command only shows what is recorded.
  const found = await run(
    'store',
    'moved',
    '--json',
    `--group=${group}`,
    '--by=console',
    '--because=look',
    '--',
    participant,
  )
  if (found.out === '') return markup`<p>${reasonOf(found)}</p>`
  const { store, left } = JSON.parse(found.out) as ShownStore
  return markup`${writeFacts({
    Database: store,
    Moved: left === null ? 'No' : `Recorded by ${left.by} at ${left.at}: ${left.because}`,
  })}${left === null && markup`<h2>Commands</h2>${writeAction('moved')}`}`
}
