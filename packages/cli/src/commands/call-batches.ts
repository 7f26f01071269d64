import { CommandError } from '@verdict/admin'
import type { CallEnd, CallFilter, CallKey, MatchingCall } from '@verdict/protocol'
import { severalCalls } from '@verdict/protocol/internal'
import { type CommandContext, print } from '../command-context.ts'
import { count } from '../findings/finding.ts'
import { type CallReader, callTarget, pagesOf, sendEndCall, withCallReader } from '../requests/calls.ts'
import { operationAdvice } from './call-filter.ts'
import { describeCalls, showCall } from './call-list.ts'
import type { GroupOptions } from './options.ts'
import { program } from './start-command.ts'

// The commands that change many calls read them page by page, and change each page as one batch. A batch names its
// calls by key, so a leader or an instance that does not know a condition cannot apply it to other calls.

/** Calls that the preview lists. */
export const previewed = 10

/** A command reports its progress after this many batches. */
const batchesPerReport = 50

/** What a command does with the matching calls. */
type BatchEnd = CallEnd & { readonly how: 'stopped' | 'discarded' }

export interface BatchOptions extends GroupOptions {
  readonly yes?: true
}

/** The advice before a command that repeats or gives up calls. */
export const checkAdvice =
  'An attempt may have taken effect in an external system without being recorded here. Check that first'

/**
 * Stops or discards the calls that match a filter if `--yes` was given. Otherwise it counts them and lists the first
 * ones.
 */
export async function endMatching(
  context: CommandContext,
  typed: string,
  filter: CallFilter,
  end: BatchEnd,
  options: BatchOptions,
): Promise<void> {
  const target = callTarget(typed, options)
  const { participant } = target
  await context.withGroupClient(options, (client) =>
    withCallReader(client, target, async (reader, group) => {
      const { matching = 0, calls } = await reader.page({ filter, limit: previewed, count: true })
      const waiting = end.how === 'discarded' ? await waitingAdvice(reader, participant, filter) : ''
      if (matching === 0) throw noMatchError(participant, filter, waiting)
      if (!options.yes) {
        printPreview(context, { participant, matching, calls }, options)
        throw new CommandError('unsafe', `Nothing was done. ${confirmationAdvice(end, filter, matching)}${waiting}`)
      }
      const { changed, skipped } = await changePages(context, pagesOf(reader, filter), end.how, async (keys) => {
        const reply = await sendEndCall(client, group, { participant, key: severalCalls, keys, end })
        return reply.count ?? 0
      })
      print(context, options.json, { participant, [end.how]: changed, skipped }, () => {
        return `${participant}: ${changed} ${end.how}\n`
      })
      if (options.json) return
      context.terminal.err(describeSkipped(skipped, filter))
      context.terminal.err(waiting && `${waiting.trimStart()}\n`)
    }),
  )
}

export function noMatchError(
  participant: string,
  { state, ...filter }: Omit<CallFilter, 'state'> & { readonly state?: string },
  advice: string,
): CommandError {
  const message = `${participant} has no ${state ?? 'waiting or failed'} call that matches.`
  return new CommandError('notFound', `${message}${advice}${operationAdvice(participant, filter)}`)
}

/** Prints how many calls a command would change, and the first ones. */
export function printPreview(
  context: CommandContext,
  found: { readonly participant: string; readonly matching: number; readonly calls: readonly MatchingCall[] },
  { json }: GroupOptions,
): void {
  print(context, json, { ...found, calls: found.calls.map(showCall) }, ({ participant, matching, calls }) => {
    return `${participant}: ${matching} matching\n${describeCalls(calls, context.wallMs(), context.terminal.paint)}`
  })
}

/** Passes the keys of each page to `change`, which returns how many of these calls it has changed. */
export async function changePages(
  { terminal }: CommandContext,
  pages: AsyncIterable<readonly MatchingCall[]>,
  how: BatchEnd['how'] | 'retried',
  change: (keys: readonly CallKey[]) => Promise<number>,
): Promise<{ readonly changed: number; readonly skipped: number }> {
  let changed = 0
  let found = 0
  let batches = 0
  try {
    for await (const calls of pages) {
      if (calls.length > 0) changed += await change(calls.map(({ key }) => key))
      found += calls.length
      batches += 1
      if (batches % batchesPerReport === 0) terminal.err(`${changed} calls ${how} so far.\n`)
    }
  } catch (error) {
    if (changed > 0)
      terminal.err(
        `At least ${changed} calls were ${how} before the following error. Run the command again to continue.\n`,
      )
    throw error
  }
  return { changed, skipped: found - changed }
}

/** A line about the calls that were read but not changed. Empty if there are none. */
export function describeSkipped(skipped: number, { state }: CallFilter = {}): string {
  const why = state === 'discarded' ? 'their arguments were already deleted' : 'they were running or had just changed'
  return skipped > 0 ? `Calls that were skipped because ${why}: ${skipped}.\n` : ''
}

/** Explains that discarding leaves the waiting calls in place (rule R34). Empty if there are none. */
async function waitingAdvice(reader: CallReader, participant: string, filter: CallFilter): Promise<string> {
  if (filter.state !== 'failed') return ''
  const { matching = 0 } = await reader.page({ filter: { ...filter, state: 'waiting' }, limit: 1, count: true })
  if (matching === 0) return ''
  return ` Waiting calls are not discarded, because an instance could still run them. To discard the ${matching} that match, first run \`${program()} call stop ${participant}\` with the same filter.`
}

function confirmationAdvice({ how }: BatchEnd, { state }: CallFilter, matching: number): string {
  const calls = count(matching, 'call')
  if (how === 'stopped') return `Add --yes to stop ${calls}.`
  if (state === 'discarded') return `Add --yes to delete any arguments that are still stored with ${calls}.`
  return (
    `${checkAdvice}, then add --yes to discard ${calls}. This deletes the arguments, and no compensation runs. ` +
    'A service with the option preparedTransactions: false still makes the calls that it has already received.'
  )
}
