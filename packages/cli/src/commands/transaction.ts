import { writeFile } from 'node:fs/promises'
import { CommandError, describeAge, leaderStatus } from '@verdict/admin'
import {
  type Actor,
  type DecidedBranch,
  type Found,
  groupName,
  type HazardKind,
  type Outcome,
  parseId,
  type Reason,
  type Resolution,
} from '@verdict/protocol'
import { withoutRaisedText } from '@verdict/protocol/internal'
import type { Command } from 'commander'
import { type CommandContext, print } from '../command-context.ts'
import { pictureOfNotes } from '../picture/notes.ts'
import { drawSvgFile } from '../picture/svg.ts'
import { drawText } from '../picture/text.ts'
import { findTransaction, readNotes, type TransactionView } from '../requests/records.ts'
import { typedId } from '../requests/typed-ids.ts'
import { table } from '../terminal/table.ts'
import type { Paint, Style } from '../terminal/terminal.ts'
import { type GroupOptions, type RequestOptions, withGroupOptions, withRequestOptions } from './options.ts'
import { adviseOnInDoubt, describeInDoubt, describeUnderWay, inDoubtList, underWayList } from './transaction-list.ts'
import { addSearchCommand, findClientReport } from './transaction-search.ts'

interface ShowOptions extends RequestOptions {
  readonly picture?: true
  readonly svg?: string
}

interface ListOptions extends GroupOptions {
  readonly inDoubt?: true
  readonly underWay?: true
}

/** Adds `verdict txn show`, `list` and `search`. */
export function addInspectionCommands(transactions: Command, context: CommandContext): void {
  withRequestOptions(transactions.command('show <id>'))
    .description('show the record of a transaction; the group is taken from the id')
    .option('--picture', "draw a timeline of the transaction from the leader's notes")
    .option('--svg <file>', 'write the timeline to an SVG file')
    .action((id: string, options: ShowOptions) =>
      options.picture || options.svg !== undefined ? draw(context, id, options) : show(context, id, options),
    )
  withGroupOptions(transactions.command('list'))
    .description('list transactions, oldest first')
    .option('--in-doubt', 'list decided transactions that some branch has not acknowledged yet')
    .option('--under-way', 'list transactions that are still collecting votes')
    .addHelpText('after', '\nExamples:\n  verdict txn list --in-doubt\n  verdict txn list --under-way')
    .action((options: ListOptions) => list(context, options))
  addSearchCommand(transactions, context)
}

async function show(context: CommandContext, id: string, options: RequestOptions): Promise<void> {
  const txnId = typedId(id)
  const { view, report } = await context.withGroupClient(options, async (client) => {
    const current = await findTransaction(client, txnId)
    const isUnknown = current.found.kind === 'none' && current.held === undefined && current.awaited === undefined
    return { view: current, report: isUnknown ? await findClientReport(client, txnId) : undefined }
  })
  const shown = showTransaction(view.found)
  print(context, options.json, shown, (data) =>
    data.recorded ? describeTransaction(data, context.wallMs(), context.terminal.paint) : '',
  )
  if (shown.recorded) return
  if (report === undefined) throw new CommandError('notFound', describeNothing(shown, view))
  const ended = `ended as ${report.outcome.replace('-', ' ')} (reported by the client).`
  // With a kept id, another attempt may still commit.
  const isFinal = report.outcome !== 'in-doubt' && parseId(txnId).mark === 'once'
  const summary = isFinal
    ? `${txnId} ${ended} The group did not have to decide it, so nothing is recorded.`
    : `${describeNothing(shown, view)}\nAn attempt with this id ${ended}`
  throw new CommandError('notFound', [summary, ...report.details].join('\n'))
}

async function draw(context: CommandContext, id: string, options: ShowOptions): Promise<void> {
  const txnId = typedId(id)
  const result = await context.withGroupClient(options, (client) => readNotes(client, txnId))
  if (result === undefined) throw new CommandError('notFound', `${txnId}: ${noNotes}`)
  const drawn = pictureOfNotes(result.notes, result.leader)
  if (options.svg !== undefined) await writeFile(options.svg, drawSvgFile(drawn))
  else print(context, options.json, drawn, drawText)
}

const noNotes =
  'its timeline is unknown, because the leader has no notes on this transaction. ' +
  'A leader takes notes only on transactions that it decides itself, so it usually has none if the callback threw an error. ' +
  'It keeps only a sample of its recent notes, and prefers those on slow and aborted transactions. ' +
  'Run `verdict txn show` without --picture to see the record.'

async function list(context: CommandContext, options: ListOptions): Promise<void> {
  const { group, inDoubt, underWay, json } = options
  const name = groupName(group)
  if (inDoubt === underWay) {
    throw new CommandError(
      'usage',
      'Specify which transactions to list: --in-doubt for those that are decided but not yet acknowledged, ' +
        'or --under-way for those that are still collecting votes.',
    )
  }
  const report = await context.withGroupClient(options, (client) => leaderStatus(client, name))
  const { paint } = context.terminal
  if (underWay) return print(context, json, underWayList(report), (data) => describeUnderWay(data, paint))
  const listed = inDoubtList(report, context.wallMs())
  print(context, json, listed, (data) => describeInDoubt(data, paint))
  if (!json) context.terminal.err(adviseOnInDoubt(listed))
}

/** What `verdict txn show --json` prints. */
export type ShownTransaction = RecordedTransaction | UnrecordedTransaction

export interface RecordedTransaction {
  readonly id: string
  /** The label that the client gave the transaction (`about`), or null. */
  readonly about: string | null
  readonly recorded: true
  readonly outcome: Outcome
  /** Whether every branch has acknowledged the outcome, and no hazard is open. */
  readonly settled: boolean
  /** Time of the decision in ISO 8601, by the clock of the leader that proposed it. */
  readonly decidedAt: string
  /**
   * Present if the only participant that wrote has committed it in one phase. `branches` then has only that
   * participant, and `decidedAt` is the time of the lookup.
   */
  readonly onePhase?: true
  /**
   * What caused the decision: the `owner`; a `holder`, the participant `name` with a prepared branch; or an `operator`,
   * with `name` from `--by` and `as` from `--owner`.
   */
  readonly actor: { readonly kind: Actor['kind']; readonly name: string | null; readonly as: string | null }
  /** Why it was aborted, or null. `participant` is present if a participant refused. */
  readonly reason: Reason | null
  readonly branches: readonly {
    readonly participant: string
    /** `prepared`, `read-only`, `refused` or `unknown`. */
    readonly vote: DecidedBranch['vote']
    /** The instance that voted, or null. */
    readonly instance: string | null
  }[]
  readonly hazards: readonly {
    readonly participant: string
    readonly kind: HazardKind
    readonly note: string
    /** Which operator resolved it, why and when; null while it is open. */
    readonly resolved: ShownResolution | null
  }[]
  readonly digest: string
  /** The trace of the commit, or null. */
  readonly traceparent: string | null
}

export interface ShownResolution {
  readonly by: string
  readonly as: string
  readonly because: string
  readonly at: string
}

export interface UnrecordedTransaction {
  readonly id: string
  readonly recorded: false
  readonly found: 'none' | 'expired'
}

export function showTransaction(found: Found): ShownTransaction {
  if (found.kind !== 'recorded') return { id: found.id, recorded: false, found: found.kind }
  const { id, about, outcome, settled, decidedAtMs, reason, actor, branches, hazards, digest, trace } = found
  return {
    id,
    about: about ?? null,
    recorded: true,
    outcome,
    settled,
    decidedAt: new Date(decidedAtMs).toISOString(),
    ...(found.onePhase && { onePhase: true }),
    actor: showActor(actor),
    reason: reason ?? null,
    // The token of a branch authorises its holder, and is not shown.
    branches: branches.map(({ participant, vote, instance }) => ({ participant, vote, instance: instance ?? null })),
    hazards: hazards.map(({ participant, kind, note, resolved }) => ({
      participant,
      kind,
      note,
      resolved: resolved === undefined ? null : showResolution(resolved),
    })),
    digest,
    traceparent: trace?.traceparent ?? null,
  }
}

function showActor(actor: Actor): RecordedTransaction['actor'] {
  switch (actor.kind) {
    case 'owner':
      return { kind: 'owner', name: null, as: null }
    case 'holder':
      return { kind: 'holder', name: actor.participant, as: null }
    case 'operator':
      return { kind: 'operator', name: actor.by, as: actor.as }
  }
}

/** What an operator decided, as `--json` prints it. */
export function showResolution({ by, as, because, atMs }: Resolution): ShownResolution {
  return { by, as, because, at: new Date(atMs).toISOString() }
}

const nothingRecorded = {
  kept:
    'nothing is recorded. That does not mean aborted: the transaction may be in progress, or its commit was never requested. ' +
    'Its client may retry it, but only with this id, so that it takes effect at most once.',
  once:
    'nothing is recorded. That does not mean aborted: the transaction may be in progress, or committed. ' +
    'A transaction that a service refused before the commit also leaves no record, and its client needs up to 5 s to report it. If only one participant has written, ' +
    'that participant decides, and the group has no record. No participant has reported such a commit, but one that is down or slow ' +
    "cannot report it. Check that participant's own data, " +
    'or let the client ask for the outcome with the `doubt` that it received. ' +
    'Repeating the work without knowing the outcome could apply it twice.',
  expired:
    'nothing is recorded, and the records of its epoch have expired. The transaction may have been committed, but the group no longer knows. ' +
    "Check the participants' own data.",
} as const

/** Explains why there is no record, and what to do. A kept id can be run again without harm. */
export function describeNothing(
  { id, found }: UnrecordedTransaction,
  { held, awaited }: Partial<TransactionView> = {},
): string {
  if (held !== undefined) {
    const logged =
      held.inLog === undefined
        ? ''
        : ` In the old log it is ${held.inLog}, and its client may have received that outcome.`
    return `${id}: its group was restored and has no outcome for it. It is held by ${held.heldBy.join(', ')}. See \`verdict group reconcile\`.${logged}`
  }
  if (awaited !== undefined) {
    const votes =
      awaited.length === 0 ? 'All participants have voted' : `It waits for the vote of ${awaited.join(', ')}`
    return `${id} is in progress and has not been decided yet. ${votes}.`
  }
  return `${id}: ${nothingRecorded[found === 'expired' ? found : parseId(id).mark]}`
}

/** Describes the record of a transaction. */
export function describeTransaction(shown: RecordedTransaction, nowMs: number, paint: Paint): string {
  const { id, about, outcome, settled, decidedAt, actor, reason, branches, hazards, digest, traceparent } = shown
  const unconfirmed = describeUnconfirmed(shown)
  const facts: readonly (readonly [name: string, value: string])[] = [
    ['transaction', id],
    ...(about === null ? [] : [['about', about] as const]),
    ['outcome', paint(outcome === 'committed' ? 'green' : 'yellow', outcome)],
    // If a participant has committed the aborted transaction, running it again would do its work twice.
    ...(reason === null ? [] : [['reason', describeReason(reason, hazards.length === 0)] as const]),
    ...(actor.kind === 'owner' ? [] : [['by', describeActor(actor)] as const]),
    ['settled', settled ? 'yes' : paint('yellow', describeUnsettled(hazards))],
    ...(unconfirmed === undefined ? [] : [['unconfirmed', paint('yellow', unconfirmed)] as const]),
    ['decided', describeOnePhase(shown) ?? `${decidedAt} (${describeAge(nowMs - Date.parse(decidedAt))} ago)`],
    ['digest', digest],
    // Tracing tools search for the trace id alone. `--json` has the whole context.
    ...(traceparent === null ? [] : [['trace', traceparent.split('-')[1] ?? traceparent] as const]),
  ]
  const branchTable = table(
    [{ title: 'BRANCH' }, { title: 'VOTE' }, { title: 'INSTANCE' }],
    branches.map(({ participant, vote, instance }) => [
      participant,
      shown.onePhase ? '-' : { text: vote, style: voteStyles[vote] },
      instance ?? '-',
    ]),
    paint,
  )
  const warnings = hazards.map(({ participant, kind, note, resolved }) =>
    resolved === null
      ? `${paint('red', 'hazard')} at ${participant}: ${kind}. ${note}\n`
      : `${paint('yellow', 'resolved')} at ${participant}: ${kind}. ${note}\n  by ${resolved.by} (as ${resolved.as}) at ${resolved.at}: ${resolved.because}\n`,
  )
  const lines = facts.map(([name, value]) => `${name.padEnd(11)}  ${value}\n`)
  const missing = describeMissingBranches(shown)
  const parts = [lines.join(''), branches.length > 0 && branchTable, missing && `${missing}\n`, warnings.join('')]
  return parts.filter(Boolean).join('\n')
}

/** Names the services whose branches an operator has resolved, so that the group no longer waits for them. */
export function describeUnconfirmed({ hazards }: RecordedTransaction): string | undefined {
  const sentences = hazards.flatMap(({ participant, kind, resolved }) => {
    if (resolved === null) return []
    const resolution = `an operator (${resolved.by}) resolved its branch`
    return kind === 'never-acknowledged'
      ? `${participant} never confirmed the outcome before ${resolution}, which may still be prepared.`
      : `${participant} could not apply the outcome, and ${resolution}.`
  })
  return [...new Set(sentences)].join(' ') || undefined
}

/** Says that a record may lack services. Only a commit request of the client lists all of them. */
export function describeMissingBranches({ onePhase, actor, branches }: RecordedTransaction): string | undefined {
  if (branches.length === 0) return 'It is unknown which services took part.'
  if (onePhase) return 'It is unknown whether other services took part without writing.'
  return actor.kind === 'owner' ? undefined : 'It is unknown whether other services took part.'
}

/** Describes which participant has committed a transaction in one phase. Undefined if the group has decided it. */
export function describeOnePhase({
  onePhase,
  branches,
}: Pick<RecordedTransaction, 'onePhase' | 'branches'>): string | undefined {
  return onePhase && `in one phase by ${branches[0]?.participant}, the only participant that wrote`
}

function describeUnsettled(hazards: RecordedTransaction['hazards']): string {
  if (hazards.some(({ resolved }) => resolved === null)) return 'no: a hazard is open'
  // A transaction that an operator decided in a restored group is never recorded as settled.
  return 'no: not every branch is known to have finished. `verdict txn list --in-doubt` lists the missing branches'
}

function describeActor({ kind, name, as }: RecordedTransaction['actor']): string {
  if (kind === 'holder') return `${name}, which held a prepared branch`
  return `${name}, an operator (as ${as})`
}

const voteStyles: Readonly<Record<DecidedBranch['vote'], Style>> = {
  prepared: 'green',
  'read-only': 'green',
  refused: 'red',
  unknown: 'yellow',
}

function describeReason({ code, message, participant, retryable }: Reason, isHarmless: boolean): string {
  const prefix = participant === undefined ? '' : `${participant}: `
  return `${prefix}${withoutRaisedText(message)} (${code}${retryable && isHarmless ? ', a retry may succeed' : ''})`
}
