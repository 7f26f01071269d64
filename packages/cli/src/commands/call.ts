import { connect, isTransactionAborted } from '@verdict/client'
import {
  type CallEnd,
  type CallKey,
  type CallReport,
  type CallsRequest,
  callsOperation,
  decodePayload,
  groupName,
  type ListedCall,
  participantName,
  reasonCodes,
  type ShownCall,
  transactionOfCall,
} from '@verdict/protocol'
import type { Command } from 'commander'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { type GroupClient, noReplyError } from '../requests/group-client.ts'
import { typedCallKey, typedName } from '../requests/typed-names.ts'
import { describeAge } from '../terminal/age.ts'
import { CommandError } from '../terminal/exit-codes.ts'
import { table } from '../terminal/table.ts'
import type { Paint } from '../terminal/terminal.ts'
import {
  type DecisionOptions,
  type GroupOptions,
  groupOption,
  withDecisionOptions,
  withGroupOptions,
} from './options.ts'
import { program } from './start-command.ts'

/** How long a participant may take: longer than a call waits for one that is restarted. */
const budgetMs = 10_000

/** What `verdict call list --json` prints. */
export interface CallList {
  readonly participant: string
  readonly waiting: number
  readonly failed: number
  /** How many of the calls were deferred under other groups. */
  readonly foreign: number
  /** Up to 50 calls: those that have failed first, then the ones that are due first. */
  readonly calls: readonly {
    readonly key: string
    readonly operation: string
    readonly state: ListedCall['state']
    readonly tries: number
    /** Time of the next attempt, if the call is waiting. */
    readonly due: string
    readonly group: string
    /** Why the last attempt failed. */
    readonly reason: string | null
  }[]
}

/** What `verdict call show --json` prints. */
export interface CallDetails {
  readonly participant: string
  readonly key: string
  readonly operation: string
  readonly state: ShownCall['state']
  readonly tries: number
  /** Whether the last attempt has started and not finished. */
  readonly isBegun: boolean
  readonly due: string
  readonly group: string
  /** Why the last attempt failed, or which operator has discarded the call, and why. */
  readonly reason: string | null
  /** The operations of its compensation. */
  readonly undo: readonly string[]
  /** For a compensation: why the original call was refused. */
  readonly refusal: string | null
  readonly traceparent: string | null
}

interface EndOptions extends DecisionOptions, GroupOptions {}

interface RetryOptions extends GroupOptions {
  readonly all?: true
  readonly failed?: true
  readonly foreign?: true
}

/** Adds `verdict call list`, `show`, `retry`, `stop`, `undo` and `discard`. */
export function addCallCommand(commands: Command, context: CommandContext): void {
  const calls = commands.command('call').description('inspect and manage deferred calls (tx.after)')
  withGroupOptions(calls.command('list <participant>'))
    .description("list the waiting and failed calls in a service's outbox")
    .action((participant: string, options: GroupOptions) => list(context, participant, options))
  withGroupOptions(calls.command('retry <participant> [keys...]'))
    .description('retry deferred calls now; a call that is scheduled for later keeps its time')
    .option('--all', 'retry all waiting and failed calls')
    .option('--failed', 'retry all failed calls')
    .option('--foreign', 'take over all calls that were deferred under another group')
    .addHelpText('after', '\nExample:\n  verdict call retry orders --failed')
    .action((participant: string, keys: string[], options: RetryOptions) => retry(context, participant, keys, options))
  withGroupOptions(calls.command('show <participant> <key>'))
    .description("show a call's attempts, its last error and its compensation")
    .action((participant: string, key: string, options: GroupOptions) => show(context, participant, key, options))
  withDecisionOptions(calls.command('stop <participant> <key>'))
    .description('stop all attempts of a call until you retry it manually')
    .addOption(groupOption())
    .addHelpText('after', '\nExample:\n  verdict call stop cards KEY --by alice --because "was it charged?" --yes')
    .action((participant: string, key: string, options: EndOptions) =>
      end(context, participant, key, 'stopped', options),
    )
  withDecisionOptions(calls.command('undo <participant> <key>'))
    .description('give up a failed or stopped call and run its compensation (otherwise)')
    .addOption(groupOption())
    .addHelpText(
      'after',
      '\nExample:\n  verdict call undo cards KEY --by alice --because "the card was never charged" --yes',
    )
    .action((participant: string, key: string, options: EndOptions) =>
      end(context, participant, key, 'undone', options),
    )
  withDecisionOptions(calls.command('discard <participant> <key>'))
    .description('give up a failed or stopped call without running its compensation')
    .addOption(groupOption())
    .addHelpText(
      'after',
      '\nExample:\n  verdict call discard mailer KEY --by alice --because "the address is wrong" --yes',
    )
    .action((participant: string, key: string, options: EndOptions) =>
      end(context, participant, key, 'discarded', options),
    )
}

async function list(context: CommandContext, participant: string, options: GroupOptions): Promise<void> {
  const listed = showCalls(participant, await request(context, participant, {}, options))
  print(context, options.json, listed, (data) => describeCalls(data, context.wallMs(), context.terminal.paint))
  if (options.json) return
  const advice = [
    listed.failed > 0 ? `To retry the failed calls: ${program()} call retry ${participant} --failed\n` : '',
    listed.foreign > 0
      ? 'Calls that were deferred under another group wait until the service hears from that group. If the group no longer exists, ' +
        `run: ${program()} call retry ${participant} --foreign\n`
      : '',
  ].join('')
  context.terminal.err(advice && `\n${advice}`)
}

async function retry(
  context: CommandContext,
  participant: string,
  keys: readonly string[],
  { all, failed, foreign, ...options }: RetryOptions,
): Promise<void> {
  const meant = [
    ...(all ? ['all' as const] : []),
    ...(failed ? ['failed' as const] : []),
    ...(foreign ? ['foreign' as const] : []),
  ]
  if (meant.length + Math.min(keys.length, 1) !== 1)
    throw new CommandError(
      'usage',
      'Specify which calls to retry: pass either their keys or one of --all, --failed and --foreign.',
    )
  const [which = keys.map(typedCallKey)] = meant
  const { retried = 0 } = await request(context, participant, { retry: which }, options)
  if (retried === 0)
    throw new CommandError(
      'notFound',
      `${participant} has no waiting or failed call that matches. The call may be running right now.`,
    )
  print(context, options.json, { participant, retried }, () => `${participant}: ${retried} to be retried\n`)
}

async function show(context: CommandContext, participant: string, key: string, options: GroupOptions): Promise<void> {
  const { shown } = await request(context, participant, { show: typedCallKey(key) }, options)
  printCall(context, participant, shown, options)
}

/** Stops or ends a call if `--yes` was given. Otherwise shows it as it is. */
async function end(
  context: CommandContext,
  participant: string,
  typed: string,
  how: CallEnd['how'],
  { by, because, yes, ...options }: EndOptions,
): Promise<void> {
  const key = typedCallKey(typed)
  const { shown, ended } = await sendOrder(context, participant, key, yes && { how, by, because }, options)
  printCall(context, participant, shown, options)
  const fault = ended ? undefined : whyNotEndable(participant, shown, how)
  if (fault !== undefined) throw new CommandError('failure', `Nothing was done. ${fault}`)
  if (!yes) throw new CommandError('unsafe', `Nothing was done. ${whatFirst(participant, shown, how)}`)
  if (!ended) throw new CommandError('failure', notKnown[how])
  context.terminal.err(done[how])
}

/** Why the state of a call does not allow this. Undefined if it does. */
function whyNotEndable(participant: string, { key, state, undo }: ShownCall, how: CallEnd['how']): string | undefined {
  if (state === 'discarded') return 'The call has already been discarded.'
  if (how === 'stopped') return state === 'failed' ? 'The call has already failed or been stopped.' : undefined
  if (how === 'undone' && undo.length === 0)
    return 'The call has no compensation (otherwise), so it can only be discarded.'
  return state === 'waiting'
    ? `An instance could run the call while you check whether it has taken effect. Stop it first: ${program()} call stop ${participant} ${key}`
    : undefined
}

function whatFirst(participant: string, { key, operation }: ShownCall, how: CallEnd['how']): string {
  if (how === 'stopped') return 'Add --yes to stop the call.'
  const advice = `An attempt may have taken effect in an external system without being recorded here. Search that system for the key ${key} first, then add --yes.`
  // The name of a call that is stored for another participant begins with that participant's name.
  if (!operation.includes('.')) return advice
  const [called] = operation.split('.')
  return (
    `${advice} If ${called} has the option preparedTransactions: false, it may have received the call, and will make it even if you end it here. ` +
    `It has received the call if its table verdict.call has a row whose key begins with "${key}.". Then retry the call at ${participant} instead.`
  )
}

const done: Readonly<Record<CallEnd['how'], string>> = {
  stopped: 'The call is stopped. No instance will attempt it until you retry it.\n',
  undone: 'The call was given up, and its compensation will now run.\n',
  discarded: 'The call is discarded.\n',
}

/** What is said if a call was in the right state, and its service did not confirm the end. */
const notKnown: typeof done = {
  stopped:
    'The call was not stopped, because an instance is running it or has just attempted it. Check it with `verdict call show`.',
  undone: 'It is not known whether the call was given up. Check it with `verdict call show`.',
  discarded:
    'The call was not discarded, because another command has just changed it. Check it with `verdict call show`.',
}

function printCall(
  context: CommandContext,
  participant: string,
  shown: ShownCall | undefined,
  { json }: GroupOptions,
): asserts shown is ShownCall {
  if (shown === undefined)
    throw new CommandError(
      'notFound',
      `${participant} has no such call. It may have completed, been compensated, or been forwarded to another service.`,
    )
  const { due, reason = null, refusal = null, traceparent = null, ...call } = shown
  const details = { participant, ...call, due: due.toISOString(), reason, refusal, traceparent }
  print(context, json, details, describeCall)
}

function describeCall({ participant, key, operation, state, tries, ...call }: CallDetails): string {
  const lines = [
    `${key}: ${operation}, ${state} at ${participant}`,
    `tries: ${tries}${call.isBegun ? ', the last one has not finished' : ''}`,
    state === 'waiting' ? `due: ${call.due}` : undefined,
    call.reason === null ? undefined : `last reason: ${call.reason}`,
    call.refusal === null ? undefined : `compensates for a refused call: ${call.refusal}`,
    `undo: ${call.undo.length === 0 ? 'none' : call.undo.join(', ')}`,
    `transaction: ${transactionOfCall(key as CallKey)}`,
    call.traceparent === null ? undefined : `trace: ${call.traceparent.split('-')[1]}`,
  ]
  return lines.flatMap((line) => (line === undefined ? [] : `${line}\n`)).join('')
}

/** Asks an instance of the participant by way of the group's leader, as all operator commands go. Without `end` nothing changes. */
async function sendOrder(
  context: CommandContext,
  typed: string,
  key: CallKey,
  end: CallEnd | undefined,
  options: GroupOptions,
): Promise<{ readonly shown?: ShownCall; readonly ended?: boolean }> {
  const participant = participantName(typedName(typed))
  return await withGroup(context, options, async (client, group) => {
    const order = { type: 'endCall', participant, key, ...(end && { end }) } as const
    const answered = await client.sendOrder(group, order, 'callEnded')
    if (answered === undefined) {
      const advice = `An instance of ${participant} may still be processing the request, or may run a release that does not support deferred calls. Check the call again.`
      throw noReplyError(client, group, end === undefined ? 'unavailable' : 'unknown', advice)
    }
    const { shown, ended, refused } = answered.message
    if (refused !== undefined) throw commandError(refused, participant)
    return {
      ...(shown && { shown: decodePayload(shown, 'A deferred call') as ShownCall }),
      ...(ended !== undefined && { ended }),
    }
  })
}

/** Asks an instance of the participant, as a client that calls an operation. */
async function request(
  context: CommandContext,
  typed: string,
  input: CallsRequest,
  options: GroupOptions,
): Promise<CallReport> {
  const participant = participantName(typedName(typed))
  const group = groupName(options.group)
  return await context.withGroupClient(options, async (client) => {
    await using verdict = await connectClient(client, group)
    const work = verdict.transaction((tx) => tx.on(participant)[callsOperation]?.(input), { budgetMs })
    const { value } = await work.catch((error: unknown) => {
      throw isTransactionAborted(error) ? commandError(error.reason, participant) : error
    })
    return value as CallReport
  })
}

async function connectClient({ world, owner, namespace, timeoutMs }: GroupClient, group: string) {
  process.env['OTEL_SDK_DISABLED'] = 'true' // a command exports nothing, so a replica's variables must not cause a warning
  const signal = AbortSignal.timeout(timeoutMs)
  return await connect({ world, owner, namespace, group, signal }).catch((cause: unknown) => {
    if (!signal.aborted) throw cause
    throw new CommandError('unavailable', `No leader of ${group} answered within ${timeoutMs / 1000} s.`, { cause })
  })
}

function commandError(
  { code, message }: { readonly code: string; readonly message: string },
  participant: string,
): Error {
  if (code === reasonCodes.unknownOperation)
    return new CommandError(
      'failure',
      `An instance of ${participant} runs a release that does not support deferred calls. Upgrade it.`,
    )
  return new CommandError(code === reasonCodes.unreachable ? 'unavailable' : 'failure', message)
}

function showCalls(participant: string, { waiting, failed, foreign, calls }: CallReport): CallList {
  const shown = calls.map(({ due, reason = null, ...call }) => ({ ...call, due: due.toISOString(), reason }))
  return { participant, waiting, failed, foreign, calls: shown }
}

function describeCalls(
  { participant, waiting, failed, foreign, calls }: CallList,
  nowMs: number,
  paint: Paint,
): string {
  const title = `${participant}: ${waiting} waiting, ${failed} failed, ${foreign} of other groups\n`
  if (calls.length === 0) return title
  const rows = calls.map(({ key, operation, state, tries, due, reason }) => [
    key,
    operation,
    { text: state, style: state === 'failed' ? 'red' : 'yellow' } as const,
    String(tries),
    state === 'failed' ? '-' : describeDue(Date.parse(due) - nowMs),
    reason ?? '-',
  ])
  return `${title}\n${table(columns, rows, paint)}`
}

function describeDue(leftMs: number): string {
  return leftMs <= 0 ? 'now' : describeAge(leftMs)
}

const columns = [
  { title: 'CALL' },
  { title: 'OPERATION' },
  { title: 'STATE' },
  { title: 'TRIES', align: 'right' },
  { title: 'DUE IN', align: 'right' },
  { title: 'LAST REASON' },
] as const
