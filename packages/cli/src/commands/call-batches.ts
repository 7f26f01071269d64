import { CommandError } from '@verdict/admin'
import type { CallEnd, CallFilter, CallKey } from '@verdict/protocol'
import { type CallPage, maxCallsPerPage, severalCalls } from '@verdict/protocol/internal'
import { type CommandContext, print } from '../command-context.ts'
import { type CallReader, callTarget, sendEndCall, withCallReader } from '../requests/calls.ts'
import { operationAdvice } from './call-filter.ts'
import { describeCalls, showCall } from './call-list.ts'
import type { GroupOptions } from './options.ts'
import { program } from './start-command.ts'

// `verdict call retry`, `stop` and `discard` with a filter. They read the matching calls page by page, and change each
// page as one batch. An order to stop or discard names its calls by key, so a leader or an instance that does not know
// filters cannot apply it to other calls.

/** Calls that the preview lists. */
const previewed = 10

/** A command reports its progress after this many batches. */
const batchesPerReport = 50

/** What a command does with the matching calls. */
export type BatchAction = { readonly how: 'retried' } | (CallEnd & { readonly how: 'stopped' | 'discarded' })

/**
 * Retries, stops or discards the calls that match a filter if `--yes` was given. Otherwise it counts them and lists the
 * first ones.
 */
export async function changeMatching(
  context: CommandContext,
  typed: string,
  filter: CallFilter,
  action: BatchAction,
  options: GroupOptions & { readonly yes?: true },
): Promise<void> {
  const target = callTarget(typed, options)
  const { participant } = target
  await context.withGroupClient(options, (client) =>
    withCallReader(client, target, async (reader, group) => {
      const { matching = 0, calls } = await reader.page({ filter, limit: previewed, count: true })
      const waiting = action.how === 'discarded' ? await waitingAdvice(reader, participant, filter) : ''
      if (matching === 0)
        throw new CommandError(
          'notFound',
          `${participant} has no ${filter.state ?? 'waiting or failed'} call that matches.${waiting}${operationAdvice(participant, filter)}`,
        )
      if (!options.yes) {
        print(context, options.json, { participant, matching, calls: calls.map(showCall) }, (data) => {
          return `${participant}: ${matching} matching\n${describeCalls(data.calls, context.wallMs(), context.terminal.paint)}`
        })
        throw new CommandError('unsafe', `Nothing was done. ${confirmationAdvice(action, filter, matching)}${waiting}`)
      }
      const change = async ({ calls: batch, retried = 0 }: CallPage): Promise<number> => {
        if (action.how === 'retried' || batch.length === 0) return retried
        const keys = batch.map(({ key }) => key)
        const { count } = await sendEndCall(client, group, { participant, key: severalCalls, keys, end: action })
        return count ?? 0
      }
      const { changed, skipped } = await changePages(context, reader, filter, action, change)
      print(context, options.json, { participant, [action.how]: changed, skipped }, () => {
        return `${participant}: ${changed} ${action.how === 'retried' ? 'to be retried' : action.how}\n`
      })
      if (options.json) return
      const why =
        filter.state === 'discarded' ? 'their arguments were already deleted' : 'they were running or had just changed'
      context.terminal.err(skipped > 0 ? `Calls that were skipped because ${why}: ${skipped}.\n` : '')
      context.terminal.err(waiting && `${waiting.trimStart()}\n`)
    }),
  )
}

async function changePages(
  { terminal }: CommandContext,
  reader: CallReader,
  filter: CallFilter,
  { how }: BatchAction,
  change: (page: CallPage) => Promise<number>,
): Promise<{ readonly changed: number; readonly skipped: number }> {
  let changed = 0
  let found = 0
  let after: CallKey | undefined
  try {
    for (let batch = 1; batch === 1 || after !== undefined; batch += 1) {
      const page = await reader.page({
        filter,
        limit: maxCallsPerPage,
        ...(after && { after }),
        ...(how === 'retried' && { retry: true }),
      })
      changed += await change(page)
      found += page.calls.length
      after = page.next
      if (batch % batchesPerReport === 0) terminal.err(`${changed} calls ${how} so far.\n`)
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

/** Explains that discarding leaves the waiting calls in place (rule R34). Empty if there are none. */
async function waitingAdvice(reader: CallReader, participant: string, filter: CallFilter): Promise<string> {
  if (filter.state !== 'failed') return ''
  const { matching = 0 } = await reader.page({ filter: { ...filter, state: 'waiting' }, limit: 1, count: true })
  if (matching === 0) return ''
  return ` Waiting calls are not discarded, because an instance could still run them. To discard the ${matching} that match, first run \`${program()} call stop ${participant}\` with the same filter.`
}

function confirmationAdvice({ how }: BatchAction, { state }: CallFilter, matching: number): string {
  const calls = matching === 1 ? '1 call' : `${matching} calls`
  if (how === 'stopped') return `Add --yes to stop ${calls}.`
  if (state === 'discarded') return `Add --yes to delete any arguments that are still stored with ${calls}.`
  const check = 'An attempt may have taken effect in an external system without being recorded here. Check that first'
  if (how === 'retried') return `${check}, then add --yes to retry ${calls}.`
  return (
    `${check}, then add --yes to discard ${calls}. This deletes the arguments, and no compensation runs. ` +
    'A service with the option preparedTransactions: false still makes the calls that it has already received.'
  )
}
