import { CommandError, exitCodes } from '@verdict/admin'
import type { CallFilter, CallKey, GroupId, MatchingCall, RetriedCalls } from '@verdict/protocol'
import { isStopped } from '@verdict/protocol/internal'
import { type CommandContext, print } from '../command-context.ts'
import { count } from '../findings/finding.ts'
import { type CallReader, callTarget, pagesOf, withCallReader } from '../requests/calls.ts'
import { typedCallKey } from '../requests/typed-ids.ts'
import {
  type BatchOptions,
  changePages,
  checkAdvice,
  describeSkipped,
  noMatchError,
  previewed,
  printPreview,
} from './call-batches.ts'
import { type FilterOptions, filterOf } from './call-filter.ts'
import { program } from './start-command.ts'

// `verdict call retry`. A stopped call runs again only by its key, or with `--state stopped` (rule R34). Stores count
// such a call as failed, so the command reads the calls, tells the two apart itself, and names those that may run.

export interface RetryOptions extends BatchOptions, Omit<FilterOptions, 'state'> {
  readonly state?: NonNullable<FilterOptions['state']> | 'stopped'
  readonly all?: true
  /** For the console, which names calls that it has just read as not stopped. */
  readonly skipStopped?: true
}

type Selector = Exclude<RetriedCalls, readonly CallKey[]>

/** What one command works with. */
interface Retry {
  readonly context: CommandContext
  readonly options: RetryOptions
  readonly participant: string
  readonly reader: CallReader
  readonly group: GroupId
}

/** Runs `verdict call retry`. */
export async function retryCalls(
  context: CommandContext,
  typed: string,
  typedKeys: readonly string[],
  options: RetryOptions,
): Promise<void> {
  const selectors = (['all', 'failed', 'foreign'] as const).filter((name) => options[name])
  const hasFilter = (options.state ?? options.operation ?? options.olderThan) !== undefined
  if (selectors.length > 1 || typedKeys.length > 0 === (hasFilter || selectors.length > 0))
    throw new CommandError(
      'usage',
      'Specify which calls to retry: pass either their keys or one of --all, --failed and --foreign. Instead of keys, you can filter with --state, --operation and --older-than.',
    )
  const keys = typedKeys.map(typedCallKey)
  const target = callTarget(typed, options)
  await context.withGroupClient(options, (client) =>
    withCallReader(client, target, async (reader, group) => {
      const retry = { context, options, participant: target.participant, reader, group }
      const [selector] = selectors
      if (keys.length > 0) return await retryNamed(retry, keys)
      if (hasFilter && !options.yes) return await preview(retry)
      if (hasFilter || selector === undefined || (await canPage(reader))) return await retryMatching(retry)
      return await retryListed(retry, selector)
    }),
  )
}

async function retryNamed(retry: Retry, keys: readonly CallKey[]): Promise<void> {
  const retried = await retry.reader.retry(keys, retry.options.skipStopped ? { skipsStopped: true } : {})
  const advice =
    ' The call may be running right now, or may have completed or been discarded. Check it with `verdict call show`.'
  if (retried === 0) throw noMatchError(retry.participant, {}, advice)
  printRetried(retry, retried, new Set(keys).size - retried, 0)
}

/** The pages of the calls that the options select, without the stopped calls or with only these. */
class Selection {
  /** The stopped calls that were left out so far. */
  stopped = 0
  readonly #retry: Retry

  constructor(retry: Retry) {
    this.#retry = retry
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<readonly MatchingCall[]> {
    const { reader, options } = this.#retry
    const wantsStopped = options.state === 'stopped'
    for await (const calls of pagesOf(reader, storedFilter(options))) {
      const selected = calls.filter((call) => isStopped(call) === wantsStopped)
      if (!wantsStopped) this.stopped += calls.length - selected.length
      yield selected
    }
  }
}

/** A retry moves a call to the operator's group, so calls of other groups match only with `--foreign` (rule R32). */
function storedFilter({ state, ...options }: RetryOptions): CallFilter {
  const stored = state === 'stopped' ? 'failed' : state
  return { isForeign: false, ...filterOf({ ...options, ...(stored && { state: stored }) }) }
}

async function preview(retry: Retry): Promise<never> {
  const { context, options, participant } = retry
  const selection = new Selection(retry)
  const calls: MatchingCall[] = []
  let matching = 0
  for await (const page of selection) {
    calls.push(...page.slice(0, previewed - calls.length))
    matching += page.length
  }
  if (matching === 0) throw nothingToRetry(retry, selection.stopped)
  printPreview(context, { participant, matching, calls }, options)
  const advice = `${checkAdvice}, then add --yes to retry ${count(matching, 'call')}.`
  throw new CommandError('unsafe', `Nothing was done. ${advice}${stoppedAdvice(retry, selection.stopped)}`)
}

async function retryMatching(retry: Retry): Promise<void> {
  const { context, options, reader } = retry
  const selection = new Selection(retry)
  const guard = options.state === 'stopped' ? {} : ({ skipsStopped: true } as const)
  const { changed, skipped } = await changePages(context, selection, 'retried', (keys) => reader.retry(keys, guard))
  if (changed + skipped === 0) throw nothingToRetry(retry, selection.stopped)
  printRetried(retry, changed, skipped, selection.stopped)
}

/** A custom resource may be unable to filter and page. */
async function canPage(reader: CallReader): Promise<boolean> {
  try {
    await reader.page({ filter: {}, limit: 1 })
    return true
  } catch (error) {
    if (error instanceof CommandError && error.exitCode === exitCodes.failure) return false
    throw error
  }
}

/**
 * Retries the calls of a resource that lists only its first calls. Unless that list shows that no call is stopped, only
 * the listed calls are retried.
 */
async function retryListed(retry: Retry, selector: Selector): Promise<void> {
  const { context, participant, reader, group } = retry
  const { failed, calls } = await reader.report({})
  const hasNoStopped = calls.filter((call) => call.state === 'failed' && !isStopped(call)).length === failed
  const matching = calls.filter(
    (call) => (call.group !== group) === (selector === 'foreign') && (selector !== 'failed' || call.state === 'failed'),
  )
  const keys = matching.filter((call) => !isStopped(call)).map(({ key }) => key)
  const stopped = matching.length - keys.length
  const selected = hasNoStopped ? selector : keys
  const retried = selected.length === 0 ? 0 : await reader.retry(selected, { skipsStopped: true })
  if (!hasNoStopped)
    context.terminal.err(
      `The resource of ${participant} lists only its first calls, and others may be stopped, so only the listed calls are retried. Repeat the command for the next ones.\n`,
    )
  if (retried === 0) throw nothingToRetry(retry, stopped)
  printRetried(retry, retried, 0, stopped)
}

function nothingToRetry(retry: Retry, stopped: number): CommandError {
  const { participant, options } = retry
  const filter = { ...storedFilter(options), ...(options.state && { state: options.state }) }
  return noMatchError(participant, filter, stoppedAdvice(retry, stopped))
}

function printRetried(retry: Retry, retried: number, skipped: number, stopped: number): void {
  const { context, options, participant } = retry
  print(context, options.json, { participant, retried, skipped, stopped }, () => {
    return `${participant}: ${retried} to be retried\n`
  })
  if (options.json) return
  const advice = stoppedAdvice(retry, stopped).trimStart()
  context.terminal.err(`${describeSkipped(skipped)}${advice && `${advice}\n`}`)
}

/** Explains that stopped calls are left as they are. Empty if there are none. */
function stoppedAdvice({ participant, options }: Retry, stopped: number): string {
  if (stopped === 0) return ''
  const command = `${program()} call retry ${participant} --state stopped${options.foreign ? ' --foreign' : ''}`
  return ` ${count(stopped, 'call')} that an operator has stopped ${stopped === 1 ? 'stays' : 'stay'} stopped. \`${command}\` shows the operators' notes, and retries nothing without --yes.`
}
