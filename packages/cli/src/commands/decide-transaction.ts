import { CommandError, type GroupClient, noReplyError, typedName } from '@verdict/admin'
import { defaultSettings } from '@verdict/coordinator'
import {
  groupOf,
  isOpen,
  type Operated,
  type Order,
  type Outcome,
  type ParticipantName,
  participantName,
  type TransactionId,
  type Unaccounted,
} from '@verdict/protocol'
import { type DecisionRisk, unconfirmedRisks } from '@verdict/protocol/internal'
import type { Command } from 'commander'
import { type CommandContext, print } from '../command-context.ts'
import { recoverFirstAdvice } from '../findings/finding.ts'
import { checkAbort } from '../reconcile/abort-risks.ts'
import { findTransaction, findUndecided, readRecord, type TransactionView } from '../requests/records.ts'
import { typedId } from '../requests/typed-ids.ts'
import { type DecisionOptions, type RequestOptions, withDecisionOptions, withRequestOptions } from './options.ts'
import {
  addInspectionCommands,
  describeNothing,
  describeTransaction,
  type RecordedTransaction,
  type ShownTransaction,
  showTransaction,
} from './transaction.ts'

interface OutcomeOptions extends DecisionOptions {
  readonly dataChecked?: true
  readonly againstLog?: true
}

interface CommitOptions extends OutcomeOptions {
  readonly partly?: true
}

interface ResolveOptions extends DecisionOptions {
  readonly participant: string
  readonly gone?: true
}

/** Defines `verdict txn`: the commands that inspect, and `abort`, `commit`, `resolve` and `retry`. */
export function defineTransactionCommand(transactions: Command, context: CommandContext): void {
  addInspectionCommands(transactions, context)
  withOutcomeOptions(transactions.command('abort <id>'))
    .description('abort an undecided transaction; a recorded outcome is never changed')
    .addHelpText('after', '\nExample:\n  verdict txn abort ID --by alice --because "orders is permanently down" --yes')
    .action((id: string, options: OutcomeOptions) => abort(context, id, options))
  withOutcomeOptions(transactions.command('commit <id>'))
    .description('after a restore, commit a transaction that has no outcome and that its participants have prepared')
    .option(
      '--partly',
      'commit even if some participants are unknown or no longer hold it; their changes may be missing',
    )
    .addHelpText(
      'after',
      '\nExample:\n  verdict txn commit ID --by alice --because "the customer has the receipt" --yes',
    )
    .action((id: string, options: CommitOptions) => commit(context, id, options))
  withDecisionOptions(transactions.command('resolve <id>'))
    .description('record that you repaired a branch manually; clears the alert and never changes the outcome')
    .requiredOption('--participant <name>', 'the participant whose branch you repaired')
    .option('--gone', 'the branch is permanently lost, so the group may delete its record')
    .addHelpText(
      'after',
      '\nExample:\n  verdict txn resolve ID --participant orders --by alice --because "wrote order 17 again" --yes',
    )
    .action((id: string, options: ResolveOptions) => resolve(context, id, options))
  withRequestOptions(transactions.command('retry <id>'))
    .description('make the group resend its pending requests to the participants now; decides nothing')
    .action((id: string, options: RequestOptions) => retry(context, id, options))
}

function withOutcomeOptions(command: Command): Command {
  return withDecisionOptions(command)
    .option(
      '--data-checked',
      "after a restore: the record may have expired or a journal was not read, and you have checked the participants' data",
    )
    .option('--against-log', 'after a restore: decide although the old log has the opposite outcome')
}

async function abort(context: CommandContext, id: string, options: OutcomeOptions): Promise<void> {
  const { by, because } = options
  const warning = 'An abort cannot be undone'
  const buildOrder = async (client: GroupClient): Promise<Order> => {
    const { held } = await findUndecided(client, typedId(id))
    const risks = confirmation(held, 'aborted', options)
    if (held && !options.dataChecked) await checkAbort(client, held, (text) => context.terminal.err(`${text}\n`))
    return { kind: 'abort', by, because, ...risks }
  }
  await decide(context, id, options, buildOrder, warning, (operated) => checkAborted(operated))
}

async function commit(context: CommandContext, id: string, options: CommitOptions): Promise<void> {
  const { by, because, partly } = options
  const warning = 'A commit cannot be undone'
  const buildOrder = async (client: GroupClient): Promise<Order> => ({
    kind: 'commit',
    by,
    because,
    ...(partly && { partly }),
    ...confirmation((await findUndecided(client, typedId(id))).held, 'committed', options),
  })
  await decide(context, id, options, buildOrder, warning, checkCommitted)
}

const riskMessages: Readonly<Record<DecisionRisk, string>> = {
  'expired-record':
    'It may have been committed so long ago that its record has expired. An abort would then leave it applied only in part. If its id is from newId(), another attempt may have committed instead, and a commit would make that id take effect twice. Check the data of every service that may have taken part, and then add --data-checked.',
  'against-log':
    'The log of the lost group has the opposite outcome, which its client may have received. Choose that outcome, or add --against-log if you know that the client has not received it, or that a participant has rolled back its writes.',
}

/**
 * Returns the risks that the options confirm. The leader checks them too, but cannot name the missing ones.
 * @throws CommandError if the decision has another risk
 */
function confirmation(
  held: Unaccounted | undefined,
  outcome: Outcome,
  { dataChecked, againstLog }: OutcomeOptions,
): { readonly confirmed?: readonly DecisionRisk[] } {
  const confirmed: DecisionRisk[] = []
  if (dataChecked) confirmed.push('expired-record')
  if (againstLog) confirmed.push('against-log')
  const risks = held === undefined ? [] : unconfirmedRisks(held, outcome, confirmed)
  if (risks.length === 0) return confirmed.length === 0 ? {} : { confirmed }
  const reasons = risks.map((risk) => riskMessages[risk]).join(' ')
  throw new CommandError('unsafe', `Nothing was done, because the outcome of ${held?.id} is uncertain. ${reasons}`)
}

async function resolve(context: CommandContext, id: string, options: ResolveOptions): Promise<void> {
  const { by, because, gone } = options
  const participant = participantName(typedName(options.participant))
  const warning = `${recoverFirstAdvice([participant])} After this command, the group no longer waits for this branch`
  // The command names the hazards that are open now. If it arrives again later, it resolves no newer ones.
  const buildOrder = async (client: GroupClient): Promise<Order> => {
    const found = await readRecord(client, typedId(id))
    const recordedHazards = found.kind === 'recorded' ? found.hazards : []
    const hazards = recordedHazards
      .filter((hazard) => hazard.participant === participant && isOpen(hazard))
      .map(({ kind }) => kind)
    return { kind: 'resolve', participant, by, because, hazards, ...(gone && { isGone: gone }) }
  }
  await decide(context, id, options, buildOrder, warning, (operated) => {
    checkResolved(operated, participant)
    if (operated.done === 'released') {
      context.terminal.err(
        `${participant} will roll back its branch when it next asks for the outcome, within seconds.\n`,
      )
    } else context.terminal.err(`The transaction no longer waits for ${participant}.\n`)
  })
}

async function retry(context: CommandContext, id: string, options: RequestOptions): Promise<void> {
  const txnId = typedId(id)
  const result = await context.withGroupClient(options, (client) => sendOrder(client, txnId, { kind: 'retry' }))
  show(context, options, result)
  context.terminal.err(
    result.done === 'nothing'
      ? 'The transaction is settled, so there is nothing to retry.\n'
      : 'The group is resending its requests to all participants that it waits for.\n',
  )
}

/** Sends an operator command if `--yes` was given. Otherwise shows the transaction as it is. */
async function decide(
  context: CommandContext,
  id: string,
  options: DecisionOptions,
  buildOrder: (client: GroupClient) => Order | Promise<Order>,
  warning: string,
  check: (result: OrderResult) => void,
): Promise<void> {
  const txnId = typedId(id)
  if (options.yes !== true) {
    show(context, options, await context.withGroupClient(options, (client) => findTransaction(client, txnId)))
    throw new CommandError('unsafe', `Nothing was done. ${warning}. Check the output above, then add --yes.`)
  }
  const result = await context.withGroupClient(options, async (client) =>
    sendOrder(client, txnId, await buildOrder(client)),
  )
  show(context, options, result)
  check(result)
}

function show(context: CommandContext, { json }: RequestOptions, view: TransactionView): void {
  print(context, json, showTransaction(view.found), (data: ShownTransaction) =>
    data.recorded
      ? describeTransaction(data, context.wallMs(), context.terminal.paint)
      : `${describeNothing(data, view)}\n`,
  )
}

/** Result of an operator command. */
type OrderResult = Operated & TransactionView

/**
 * Sends an operator command until the leader replies with its result.
 * @throws CommandError
 */
async function sendOrder(client: GroupClient, id: TransactionId, order: Order): Promise<OrderResult> {
  const group = groupOf(id)
  const reply = await client.sendOrder(group, { type: 'operate', id, order }, 'operated')
  if (reply !== undefined) {
    const isRecorded = reply.message.found.kind === 'recorded'
    return { ...reply.message, ...(isRecorded ? {} : await findUndecided(client, id)) }
  }
  const advice =
    'The command may have taken effect, and it is safe to repeat. If there is still no reply, check with `verdict status` which replica leads.'
  throw noReplyError(client, group, 'unknown', advice)
}

/**
 * Checks the result of an abort.
 * @throws CommandError if the transaction is committed, or there was nothing to abort
 */
function checkAborted({ found, held }: OrderResult): RecordedTransaction {
  const shown = showTransaction(found)
  if (held !== undefined) throw tooEarly(held, 'aborted')
  if (!shown.recorded) {
    throw new CommandError(
      'notFound',
      `${shown.id}: nothing was aborted, and the outcome is unknown. ` +
        'The group has no record of the transaction and knows none of its participants. If a participant holds a branch, ' +
        'it reports the branch within seconds (two minutes after a restore), so try again then. ' +
        'A transaction with a single participant is decided by that participant and may be committed.',
    )
  }
  if (shown.outcome === 'aborted') return shown
  throw new CommandError('unsafe', `${shown.id} is committed. A recorded outcome is final, so nothing was changed.`)
}

/** A restored group decides only after participants had time to report outcomes. */
function tooEarly({ id, ageMs }: Unaccounted, outcome: Outcome): CommandError {
  const seconds = Math.max(1, Math.ceil((defaultSettings.evidenceMs - ageMs) / 1000))
  return new CommandError(
    'notFound',
    `${id} is not ${outcome} yet, because its group was restored and participants may still report its outcome. Repeat the command in ${seconds} s.`,
  )
}

/** Refuses to commit a part of a transaction: no hazard would report the missing parts. */
function partial(id: string, held: Unaccounted | undefined): CommandError {
  const { heldBy = [], missing } = held ?? {}
  const others =
    missing === undefined ? 'the other participants are not known' : `${missing.join(', ')} took part as well`
  return new CommandError(
    'unsafe',
    `Nothing was done. ${id} is held only by ${heldBy.join(', ')}, and ${others}. If a participant has rolled back, ` +
      'its changes would be missing, and no hazard would report that. Check the data of the other participants. If they need no changes, ' +
      'or you will repair them manually, add --partly.',
  )
}

/**
 * Checks the result of a commit.
 * @throws CommandError if the transaction is aborted, or there was nothing to commit
 */
function checkCommitted({ done, found, held }: OrderResult): void {
  const shown = showTransaction(found)
  if (done === 'partial') throw partial(shown.id, held)
  if (held !== undefined) throw tooEarly(held, 'committed')
  if (shown.recorded && shown.outcome === 'committed') return
  if (shown.recorded)
    throw new CommandError('unsafe', `${shown.id} is aborted. A recorded outcome is final, so nothing was changed.`)
  throw new CommandError(
    'notFound',
    `${shown.id}: nothing was committed. You can commit a transaction manually only after a restore, ` +
      'and only once `verdict group reconcile` has listed it for at least two minutes.',
  )
}

/**
 * Checks the result of `txn resolve`.
 * @throws CommandError if there was nothing to resolve
 */
function checkResolved({ done, found }: Operated, participant: ParticipantName): void {
  if (done === 'recorded' || done === 'released') return
  const others = found.kind === 'recorded' ? found.branches.map((branch) => branch.participant) : []
  if (others.length > 0 && !others.includes(participant)) {
    const why = `${participant} did not take part in ${found.id}. Its participants are ${others.join(', ')}. Nothing was changed.`
    throw new CommandError('notFound', why)
  }
  const why = found.kind === 'recorded' ? `is not waiting for ${participant}` : 'is not recorded'
  throw new CommandError(
    'notFound',
    `${found.id} ${why}, and ${participant} has not recently reported a branch in quarantine. Nothing was changed. ` +
      'If `verdict group reconcile` lists the transaction, commit or abort it.',
  )
}
