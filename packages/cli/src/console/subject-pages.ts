import type { ShownStore } from '../commands/store.ts'
import type { Subject } from '../findings/finding.ts'
import type { Observation } from '../findings/observation.ts'
import { servicesOf } from '../findings/services.ts'
import { type Markup, markup } from '../markup.ts'
import { writeAction } from './actions.ts'
import { viewCalls, writeOutboxes } from './calls-page.ts'
import { time, writeFacts, writeTable } from './elements.ts'
import { type Page, pathOf, writeText } from './page.ts'
import { reasonOf } from './run-command.ts'
import { unknownServices, writeService, writeServices } from './services-page.ts'
import type { SubjectOptions, SubjectView } from './subject.ts'
import { viewTransaction } from './transaction-page.ts'

/** Shows what is recorded of a subject, and then the commands that can be given. */
export async function subjectPage({ kind, name }: Subject, options: SubjectOptions): Promise<Page> {
  const { title, at, view, writeAll } = subjects[kind]
  const { observed, ticket, result } = options
  const { body, offers = [], history }: Partial<SubjectView> = name === '' ? {} : await view(name, options)
  const search =
    title.label !== undefined &&
    (name === '' || kind === 'transaction') &&
    markup`<form class="search" role="search"><label>${title.label} <input name="name" required value="${name}" spellcheck="false"></label><button>Show</button></form>`
  const heading = name === '' ? title.page : title.of(name)
  const commands = ticket === undefined ? noCommands : offers.map((offer) => writeAction(offer, ticket))
  // The commands have their own section, so that an update of the rest leaves an open form where it is.
  const main = markup`<main class="subject"><h1>${heading}</h1>${search}${result}<div id="subject">${body ?? writeAll?.(observed)}</div>${offers.length > 0 && markup`<section id="commands"><h2>Commands</h2>${commands}</section>`}${history && markup`<section id="history">${history}</section>`}</main>`
  return { title: heading, at, refresh: name === '' || kind === 'service' ? 'often' : 'slowly', main }
}

interface SubjectKind {
  readonly title: { readonly page: string; readonly label?: string; readonly of: (name: string) => string }
  readonly at: NonNullable<Page['at']>
  readonly view: (name: string, options: SubjectOptions) => SubjectView | Promise<SubjectView>
  /** What is known of all of them, unless they have a separate page. */
  readonly writeAll?: (observed: Observation) => Markup
}

const subjects: Readonly<Record<Subject['kind'], SubjectKind>> = {
  transaction: {
    title: { page: 'Transactions', label: 'Transaction id', of: () => 'Transaction' },
    at: '/transaction',
    view: viewTransaction,
  },
  calls: {
    title: { page: 'Deferred calls', label: 'Service name', of: (name) => `Deferred calls of ${name}` },
    at: '/calls',
    view: viewCalls,
    writeAll: writeOutboxes,
  },
  store: {
    title: { page: 'Databases', label: 'Service name', of: (name) => `Database of ${name}` },
    at: '/service',
    view: viewStore,
    writeAll: writeInstances,
  },
  service: {
    title: { page: 'Services', of: (name) => `Service ${name}` },
    at: '/service',
    view: viewService,
    writeAll: writeServices,
  },
}

/** The stores that services use now. The group remembers the one of each. */
function writeInstances({ instances }: Observation): Markup {
  if (instances === undefined) return unknownServices
  if (instances.length === 0) return markup`<p>No service is running.</p>`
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
const noCommands: Markup = markup`<p class="effect">Commands are unavailable, because the login of this console lacks operator permissions, or the group has no leader.</p>`

function viewService(name: string, { observed }: SubjectOptions): SubjectView {
  const service = servicesOf(observed)?.find(({ participant }) => participant === name)
  const offers = service ? [{ name: service.isRetired ? 'restore' : 'retire' } as const] : []
  return { body: writeService(observed, name), offers }
}

async function viewStore(participant: string, { run, group, ticket }: SubjectOptions): Promise<SubjectView> {
  if (ticket === undefined) return { body: noCommands }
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
  if (found.out === '') return { body: markup`<p>${writeText(reasonOf(found))}</p>` }
  const { store, left } = JSON.parse(found.out) as ShownStore
  const moved = left === null ? 'No' : markup`Recorded by ${left.by} at ${time(left.at)}: ${left.because}`
  return { body: writeFacts({ Database: store, Moved: moved }), offers: left === null ? [{ name: 'moved' }] : [] }
}
