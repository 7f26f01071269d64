import { describeAge } from '@verdict/admin'
import { type CallFilter, type CallKey, type MatchingCall, maxReportedCalls, reasonCodes } from '@verdict/protocol'
import { lastErrorOf, maxCallsPerPage } from '@verdict/protocol/internal'
import { type CommandContext, print } from '../command-context.ts'
import { type CallReader, callTarget, withCallReader } from '../requests/calls.ts'
import { typedCallKey } from '../requests/typed-ids.ts'
import { table } from '../terminal/table.ts'
import type { Paint } from '../terminal/terminal.ts'
import { type FilterOptions, filterOf, operationAdvice } from './call-filter.ts'
import type { GroupOptions } from './options.ts'
import { program } from './start-command.ts'

/** Why a call is not done. */
export interface CallReasons {
  /** The newer one of `lastError` and an operator's note. */
  readonly reason: string | null
  /** Why the last attempt failed. Null if none has, or if the error was not kept. */
  readonly lastError: string | null
  /** Which operator has stopped or discarded the call, and why. A stopped call has the state `failed`. */
  readonly operatorNote: string | null
}

/** What `verdict call list --json` prints. */
export interface CallList {
  readonly participant: string
  readonly waiting: number
  readonly failed: number
  /** How many of the calls were deferred under other groups. */
  readonly foreign: number
  /** With a filter or a paging option: how many calls match, on all pages. */
  readonly matching?: number
  /** With a filter or a paging option: the value of `--after` for the next page, or null on the last page. */
  readonly next?: string | null
  /**
   * Up to 50 failed and waiting calls, the earliest of each state first. With a filter or a paging option: the matching
   * calls, ordered by key.
   */
  readonly calls: readonly (CallReasons & {
    readonly key: string
    readonly operation: string
    readonly about: string | null
    readonly state: MatchingCall['state']
    readonly tries: number
    /** Time of the next attempt, if the call is waiting. */
    readonly due: string
    readonly group: string
    /** What may keep the call from completing: `started`, `unknown-operation`, `other-group` or `other-service`. */
    readonly notes: NonNullable<MatchingCall['notes']>
  })[]
}

export interface ListOptions extends GroupOptions, FilterOptions {
  readonly limit?: number
  readonly after?: string
  readonly all?: true
}

/** Runs `verdict call list`. */
export async function listCalls(context: CommandContext, participant: string, options: ListOptions): Promise<void> {
  const target = callTarget(participant, options)
  const after = options.after === undefined ? undefined : typedCallKey(options.after)
  const limit = options.all ? Number.POSITIVE_INFINITY : options.limit
  const filter = filterOf(options) ?? ((after ?? limit) === undefined ? undefined : {})
  const listed = await context.withGroupClient(options, (client) =>
    withCallReader(client, target, async (reader): Promise<CallList> => {
      const { waiting, failed, foreign, calls } = await reader.report({})
      const found = filter ? await readPages(reader, filter, limit ?? maxReportedCalls, after) : { calls }
      return { participant, waiting, failed, foreign, ...found, calls: found.calls.map(showCall) }
    }),
  )
  print(context, options.json, listed, (data) => describeList(data, context.wallMs(), context.terminal.paint))
  if (options.json) return
  const advice = adviceOn(listed, filter).join('\n')
  context.terminal.err(advice && `\n${advice}\n`)
}

async function readPages(reader: CallReader, filter: CallFilter, limit: number, after: CallKey | undefined) {
  const read = (left: number, from: CallKey | undefined, isFirst: boolean) =>
    reader.page({
      filter,
      limit: Math.min(left, maxCallsPerPage),
      ...(from && { after: from }),
      ...(isFirst && { count: true }),
    })
  let page = await read(limit, after, true)
  const { matching = 0 } = page
  const calls = [...page.calls]
  while (page.next !== undefined && calls.length < limit) {
    page = await read(limit - calls.length, page.next, false)
    calls.push(...page.calls)
  }
  return { matching, next: page.next ?? null, calls }
}

function adviceOn(
  { participant, waiting, failed, foreign, calls, matching, next }: CallList,
  filter: CallFilter | undefined,
): readonly string[] {
  if (filter !== undefined) {
    if (matching === 0) return [`No call matches.${operationAdvice(participant, filter)}`]
    return next ? [`To see more, add --all, or --after ${next} for the next page.`] : []
  }
  const advice: string[] = []
  if (calls.length < waiting + failed)
    advice.push(
      `These are ${calls.length} of ${waiting + failed} calls. To see the others, add --all, or filter with --state, --operation and --about.`,
    )
  if (failed > calls.filter((call) => stateOf(call) === 'stopped').length)
    advice.push(`To retry the failed calls, but no stopped ones: ${program()} call retry ${participant} --failed`)
  if (foreign > 0)
    advice.push(
      'Calls that were deferred under another group wait until the service hears from that group. If the group no longer exists, ' +
        `run: ${program()} call retry ${participant} --foreign`,
    )
  return advice
}

/** A call as the JSON output has it. */
export function showCall(call: MatchingCall): CallList['calls'][number] {
  const { key, operation, about = null, state, tries, due, group, notes = [] } = call
  return { key, operation, about, state, tries, due: due.toISOString(), group, ...reasonsOf(call), notes }
}

/** A call that was retried keeps an operator's note until its next attempt, but the note no longer applies. */
export function reasonsOf(call: MatchingCall): CallReasons {
  const { state, code, reason = null } = call
  const operatorNote = code === reasonCodes.operatorAborted && state !== 'waiting' ? reason : null
  return { reason, lastError: lastErrorOf(call) ?? null, operatorNote }
}

/** The state of a call for people, who must be able to tell a call that was stopped from one that has failed. */
export function stateOf(call: CallReasons & Pick<MatchingCall, 'state'>): MatchingCall['state'] | 'stopped' {
  return call.state === 'failed' && call.operatorNote ? 'stopped' : call.state
}

function describeList(
  { participant, waiting, failed, foreign, matching, calls }: CallList,
  nowMs: number,
  paint: Paint,
): string {
  const matches = matching === undefined ? '' : `; ${matching} matching`
  return `${participant}: ${waiting} waiting, ${failed} failed, ${foreign} of other groups${matches}\n${describeCalls(calls, nowMs, paint)}`
}

/** The notes of a call in words. */
export const noteTexts: Readonly<Record<string, string>> = {
  started: 'running or interrupted',
  'unknown-operation': 'unknown operation',
  'other-group': 'other group',
  'other-service': 'for another service',
} satisfies Record<CallList['calls'][number]['notes'][number], string>

/**
 * A table of calls after an empty line, or nothing if there is no call. It has the columns ABOUT, NOTE and OPERATOR
 * only if some call needs them.
 */
export function describeCalls(calls: CallList['calls'], nowMs: number, paint: Paint): string {
  if (calls.length === 0) return ''
  const hasLabels = calls.some(({ about }) => about !== null)
  const hasNotes = calls.some(({ notes }) => notes.length > 0)
  const hasOperators = calls.some(({ operatorNote }) => operatorNote !== null)
  const columns = [
    { title: 'CALL' },
    { title: 'OPERATION' },
    ...(hasLabels ? [{ title: 'ABOUT' }] : []),
    { title: 'STATE' },
    { title: 'TRIES', align: 'right' },
    { title: 'DUE IN', align: 'right' },
    ...(hasNotes ? [{ title: 'NOTE' }] : []),
    { title: 'LAST REASON' },
    ...(hasOperators ? [{ title: 'OPERATOR' }] : []),
  ] as const
  const rows = calls.map((call) => [
    call.key,
    call.operation,
    ...(hasLabels ? [call.about ?? '-'] : []),
    { text: stateOf(call), style: stateOf(call) === 'failed' ? 'red' : 'yellow' } as const,
    String(call.tries),
    call.state === 'waiting' ? describeDue(Date.parse(call.due) - nowMs) : '-',
    ...(hasNotes ? [call.notes.map((note) => noteTexts[note] ?? note).join(', ') || '-'] : []),
    call.lastError ?? '-',
    ...(hasOperators ? [call.operatorNote ?? '-'] : []),
  ])
  return `\n${table(columns, rows, paint)}`
}

/** A call that has been due for less than this is not called late, because a poll may not have found it yet. */
const lateMs = 60_000

function describeDue(leftMs: number): string {
  if (leftMs <= -lateMs) return `${describeAge(-leftMs)} ago`
  return leftMs <= 0 ? 'now' : describeAge(leftMs)
}
