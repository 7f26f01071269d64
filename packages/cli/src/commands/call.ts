import { CommandError, typedName } from '@verdict/admin'
import { type CallEnd, type CallKey, decodePayload, participantName, type ShownCall } from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
import { type Command, Option } from 'commander'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { callTarget, sendEndCall, withCallReader } from '../requests/calls.ts'
import { typedCallKey } from '../requests/typed-ids.ts'
import { endMatching } from './call-batches.ts'
import { aboutOption, type FilterOptions, failedOption, filterOf, withFilterOptions } from './call-filter.ts'
import { type CallReasons, type ListOptions, listCalls, reasonsOf, stateOf } from './call-list.ts'
import { type RetryOptions, retryCalls } from './call-retry.ts'
import {
  type DecisionOptions,
  type GroupOptions,
  groupOption,
  positiveInteger,
  withDecisionOptions,
  withGroupOptions,
} from './options.ts'
import { program } from './start-command.ts'

/** What `verdict call show --json` prints. */
export interface CallDetails extends CallReasons {
  readonly participant: string
  readonly key: string
  readonly operation: string
  readonly about: string | null
  readonly state: ShownCall['state']
  readonly tries: number
  /** Whether the last attempt has started and not finished. */
  readonly isBegun: boolean
  readonly due: string
  readonly group: string
  /** The operations of its compensation. */
  readonly undo: readonly string[]
  /** For a compensation: why the original call was refused. */
  readonly refusal: string | null
  readonly traceparent: string | null
}

interface EndOptions extends DecisionOptions, GroupOptions, FilterOptions {
  readonly receiverIsGone?: true
}

/** Defines `verdict call list`, `show`, `retry`, `stop`, `undo` and `discard`. */
export function defineCallCommand(calls: Command, context: CommandContext): void {
  withFilterOptions(withGroupOptions(calls.command('list <participant>')), [
    'waiting',
    'started',
    'failed',
    'discarded',
  ])
    .description("list the waiting and failed calls in a service's outbox")
    .addOption(failedOption())
    .addOption(aboutOption())
    .option('--limit <count>', 'list this many calls, ordered by key; a page has 50 by default', positiveInteger)
    .option('--after <key>', 'list the page that follows this key')
    .addOption(new Option('--all', 'list every matching call, ordered by key').conflicts('limit'))
    .addHelpText(
      'after',
      '\nExamples:\n  verdict call list payouts --about "payout 4711"\n  verdict call list mailer --state waiting --older-than 10min --all',
    )
    .action((participant: string, options: ListOptions) => listCalls(context, participant, options))
  withFilterOptions(
    withGroupOptions(calls.command('retry <participant> [keys...]')),
    ['waiting', 'started', 'failed', 'stopped'],
    'take over calls that were deferred under another group',
  )
    .description(
      'retry deferred calls now, and count their attempts anew; a call that is scheduled for later keeps its time',
    )
    .addOption(new Option('--all', 'retry all waiting and failed calls, but no stopped ones').conflicts('state'))
    .addOption(new Option('--failed', 'retry all failed calls, but no stopped ones').conflicts('state'))
    .addOption(new Option('--skip-stopped').hideHelp())
    .option(
      '--yes',
      'confirm a retry by --state, --operation or --older-than; without it, the command only counts the calls',
    )
    .addHelpText(
      'after',
      '\nExamples:\n  verdict call retry orders --failed\n  verdict call retry mailer --state failed --operation send --yes',
    )
    .action((participant: string, keys: string[], options: RetryOptions) =>
      retryCalls(context, participant, keys, options),
    )
  withGroupOptions(calls.command('show <participant> <key>'))
    .description("show a call's attempts, its last error and its compensation")
    .action((participant: string, key: string, options: GroupOptions) => show(context, participant, key, options))
  withFilterOptions(withDecisionOptions(calls.command('stop <participant> [key]')), ['waiting', 'started'])
    .description('stop all attempts of a call, or of the calls that match a filter, until you retry manually')
    .addOption(groupOption())
    .addHelpText('after', '\nExample:\n  verdict call stop cards KEY --by alice --because "was it charged?" --yes')
    .action((participant: string, key: string | undefined, options: EndOptions) =>
      endSelected(context, participant, key, 'stopped', options),
    )
  withDecisionOptions(calls.command('undo <participant> <key>'))
    .description('give up a failed or stopped call and run its compensation (otherwise)')
    .option(
      '--receiver-is-gone',
      'undo a call for another service without its confirmation, because that service will never run the call',
    )
    .addOption(groupOption())
    .addHelpText(
      'after',
      '\nExample:\n  verdict call undo cards KEY --by alice --because "the card was never charged" --yes',
    )
    .action((participant: string, key: string, options: EndOptions) =>
      end(context, participant, key, 'undone', options),
    )
  withFilterOptions(withDecisionOptions(calls.command('discard <participant> [key]')), ['failed', 'discarded'])
    .description(
      'give up a failed or stopped call, or those that match a filter, and delete the arguments; no compensation runs',
    )
    .addOption(failedOption())
    .addOption(groupOption())
    .addHelpText(
      'after',
      '\nExample:\n  verdict call discard mailer KEY --by alice --because "the address is wrong" --yes',
    )
    .action((participant: string, key: string | undefined, options: EndOptions) =>
      endSelected(context, participant, key, 'discarded', options),
    )
}

async function show(context: CommandContext, participant: string, key: string, options: GroupOptions): Promise<void> {
  const request = { show: typedCallKey(key) }
  const target = callTarget(participant, options)
  const { shown } = await context.withGroupClient(options, (client) =>
    withCallReader(client, target, (reader) => reader.report(request)),
  )
  printCall(context, participant, shown, options)
}

/** Stops or discards either the call with this key or the calls that match the filter. */
async function endSelected(
  context: CommandContext,
  participant: string,
  key: string | undefined,
  how: 'stopped' | 'discarded',
  options: EndOptions,
): Promise<void> {
  const filter = filterOf(options)
  if (key !== undefined && filter === undefined) return await end(context, participant, key, how, options)
  if (key !== undefined || filter === undefined)
    throw new CommandError(
      'usage',
      'Specify the calls: pass either one key, or a filter with --state, --operation, --older-than or --foreign.',
    )
  const { by, because } = options
  await endMatching(
    context,
    participant,
    { state: how === 'stopped' ? 'waiting' : 'failed', ...filter },
    { how, by, because },
    options,
  )
}

/** Stops or ends a call if `--yes` was given. Otherwise shows it as it is. */
async function end(
  context: CommandContext,
  participant: string,
  typed: string,
  how: CallEnd['how'],
  { by, because, yes, receiverIsGone, ...options }: EndOptions,
): Promise<void> {
  const key = typedCallKey(typed)
  const order = { how, by, because, ...(receiverIsGone && { isReceiverGone: true as const }) }
  const { shown, ended } = await sendOrder(context, participant, key, yes && order, options)
  printCall(context, participant, shown, options)
  const fault = ended ? undefined : whyNotEndable(participant, shown, how)
  if (fault !== undefined) throw new CommandError('failure', `Nothing was done. ${fault}`)
  if (!yes) throw new CommandError('unsafe', `Nothing was done. ${confirmationAdvice(participant, shown, how)}`)
  if (!ended) throw new CommandError('failure', unconfirmedMessages[how])
  context.terminal.err(done[how])
  const warning = how === 'undone' ? undefined : receiverWarning(shown)
  if (warning !== undefined) context.terminal.err(`${warning}\n`)
}

/** Why the state of a call does not allow this. Undefined if it does. */
function whyNotEndable(participant: string, { key, state, undo }: ShownCall, how: CallEnd['how']): string | undefined {
  if (state === 'discarded') return 'The call has already been discarded.'
  if (how === 'stopped') return state === 'failed' ? 'The call has already failed or been stopped.' : undefined
  if (how === 'undone' && undo.length === 0)
    return 'The call has no compensation (otherwise), so it can only be discarded.'
  return state === 'waiting'
    ? `An instance could run the call while you check whether it has taken effect. Stop it first: ${program()} call stop ${participant} ${key} --by NAME --because TEXT --yes`
    : undefined
}

function confirmationAdvice(participant: string, shown: ShownCall, how: CallEnd['how']): string {
  if (how === 'stopped') return 'Add --yes to stop the call.'
  const advice = `An attempt may have taken effect in an external system without being recorded here. Search that system for the key ${shown.key} first, then add --yes.`
  const warning = receiverWarning(shown)
  if (warning === undefined) return advice
  if (how === 'discarded') return `${advice} ${warning}`
  return `${advice} ${warning} The ${participant} service checks this itself, and refuses to undo such a call.`
}

/** Warns that another service may have a copy of the call. Undefined for a call of the service that stores it. */
function receiverWarning({ key, operation }: ShownCall): string | undefined {
  // The name of a call that is stored for another participant begins with that participant's name.
  if (!operation.includes('.')) return undefined
  const [called] = operation.split('.')
  return (
    `If ${called} has the option preparedTransactions: false, it may already have received the call, and will then run it although it is stopped or ended here. ` +
    `In that case its table verdict.call has a row whose key begins with "${key}.".`
  )
}

const done: Readonly<Record<CallEnd['how'], string>> = {
  stopped: 'The call is stopped. No instance will attempt it until you retry it.\n',
  undone: 'The call was given up, and its compensation will now run.\n',
  discarded: 'The call is discarded.\n',
}

/** The errors for a call that was in the right state, but whose service did not confirm the change. */
const unconfirmedMessages: typeof done = {
  stopped:
    'The call was not stopped, because an instance is running it or has just attempted it. Check it with `verdict call show`.',
  undone: 'It is not known whether the call was given up. Check it with `verdict call show`.',
  discarded:
    'The call was not discarded, because another command has just changed it. Check it with `verdict call show`.',
}

export const whenCallsAreDeleted =
  'A call is deleted once it has completed, been compensated, or been forwarded to another service.'

function printCall(
  context: CommandContext,
  participant: string,
  shown: ShownCall | undefined,
  { json }: GroupOptions,
): asserts shown is ShownCall {
  if (shown === undefined)
    throw new CommandError(
      'notFound',
      `The call is no longer stored in ${participant}, or the key is wrong. ${whenCallsAreDeleted}`,
    )
  const { due, code: _, about = null, refusal = null, traceparent = null, ...call } = shown
  const details = { participant, ...call, about, due: due.toISOString(), ...reasonsOf(shown), refusal, traceparent }
  print(context, json, details, describeCall)
}

function describeCall({ participant, key, operation, state, tries, ...call }: CallDetails): string {
  const lines = [
    `${key}: ${operation}, ${stateOf({ ...call, state })} at ${participant}`,
    call.about === null ? undefined : `about: ${call.about}`,
    `tries: ${tries}${call.isBegun ? ', the last one has not finished' : ''}`,
    state === 'waiting' ? `due: ${call.due}` : undefined,
    call.lastError === null ? undefined : `last reason: ${call.lastError}`,
    call.operatorNote === null ? undefined : `operator: ${call.operatorNote}`,
    call.refusal === null ? undefined : `compensates for a refused call: ${call.refusal}`,
    `undo: ${call.undo.length === 0 ? 'none' : call.undo.join(', ')}`,
    `transaction: ${transactionOfCall(key as CallKey)}`,
    call.traceparent === null ? undefined : `trace: ${call.traceparent.split('-')[1]}`,
  ]
  return lines.flatMap((line) => (line === undefined ? [] : `${line}\n`)).join('')
}

/** Reads one call, and stops or ends it if `end` is given. */
async function sendOrder(
  context: CommandContext,
  typed: string,
  key: CallKey,
  end: CallEnd | undefined,
  options: GroupOptions,
): Promise<{ readonly shown: ShownCall | undefined; readonly ended: boolean | undefined }> {
  const participant = participantName(typedName(typed))
  const { shown, ended } = await withGroup(context, options, (client, group) =>
    sendEndCall(client, group, { participant, key, ...(end && { end }) }),
  )
  return { shown: shown && (decodePayload(shown, 'A deferred call') as ShownCall), ended }
}
