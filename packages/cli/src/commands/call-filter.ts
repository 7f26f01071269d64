import { typedName } from '@verdict/admin'
import { type CallFilter, maxTextLength } from '@verdict/protocol'
import { maxDueForMs } from '@verdict/protocol/internal'
import { envText } from '@verdict/runtime'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { searchText } from '../requests/typed-ids.ts'

type State = NonNullable<CallFilter['state']>

/** The options that select deferred calls. */
export interface FilterOptions {
  readonly state?: State
  readonly failed?: true
  readonly operation?: string
  /** In ms. */
  readonly olderThan?: number
  readonly foreign?: true
  readonly about?: string
}

/** Adds the options that select deferred calls. `states` are those that the command can act on. */
export function withFilterOptions(
  command: Command,
  states: readonly (State | 'stopped')[],
  foreign = 'only calls that were deferred under another group',
): Command {
  const state = (text: string): string => {
    const found = states.find((candidate) => candidate === typedName(text))
    if (found !== undefined) return found
    throw new InvalidArgumentError(`Expected one of: ${states.join(', ')}.`)
  }
  return command
    .addOption(new Option('--state <state>', `only calls in this state: ${states.join(', ')}`).argParser(once(state)))
    .addOption(
      new Option('--operation <name>', 'only calls of this operation, spelled as in the list').argParser(
        once(operation),
      ),
    )
    .addOption(
      new Option(
        '--older-than <age>',
        'only calls that became due, or failed, at least this long ago, such as 10min, 2h or 7d',
      ).argParser(once(age)),
    )
    .option('--foreign', foreign)
}

/** `--failed` as a short form of `--state failed`, so that the option of `retry` also works with other commands. */
export function failedOption(): Option {
  return new Option('--failed', 'the same as --state failed').conflicts('state')
}

/** Only `list` has this option, because a change of the calls of `payout 47` must not reach those of `payout 4711`. */
export function aboutOption(): Option {
  return new Option('--about <text>', 'only calls whose label contains this text, in any case').argParser(once(label))
}

/** The filter that the options describe. Undefined if none of them was given. */
export function filterOf({
  state,
  failed,
  operation,
  olderThan,
  foreign,
  about,
}: FilterOptions): CallFilter | undefined {
  const filter = {
    ...(failed && { state: 'failed' as const }),
    ...(state !== undefined && { state }),
    ...(operation !== undefined && { operation }),
    ...(olderThan !== undefined && { dueForMs: olderThan }),
    ...(foreign && { isForeign: true }),
    ...(about !== undefined && { about }),
  }
  return Object.keys(filter).length === 0 ? undefined : filter
}

/** Advice for a name such as `mailer.send` that was copied from the log of `mailer`. Empty for any other filter. */
export function operationAdvice(participant: string, { operation }: CallFilter): string {
  const prefix = `${typedName(participant)}.`
  if (!operation?.startsWith(prefix)) return ''
  return ` A service lists its own operations without its name, so try --operation ${operation.slice(prefix.length)}.`
}

/** Refuses a repeated option, because the last value would silently replace the others. */
function once<T>(parse: (text: string) => T): (text: string, previous: T | undefined) => T {
  return (text, previous) => {
    if (previous !== undefined) throw new InvalidArgumentError('Give this option only once.')
    return parse(text)
  }
}

/** An empty name, as from an unset shell variable, must not select every operation. */
function operation(text: string): string {
  const name = envText(text)
  if (name !== '') return name
  throw new InvalidArgumentError('Expected the name of an operation.')
}

function label(typed: string): string {
  const text = searchText(typed)
  if (text !== '' && text.length <= maxTextLength) return text
  throw new InvalidArgumentError(`Expected a part of a label, with 1 to ${maxTextLength} characters.`)
}

const units: readonly (readonly [spelling: RegExp, ms: number])[] = [
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
]

function age(text: string): number {
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?) *([a-z]+)$/.exec(typedName(text)) ?? []
  const [, unitMs = Number.NaN] = units.find(([spelling]) => spelling.test(unit)) ?? []
  const ms = Math.round(Number(amount) * unitMs)
  if (ms <= maxDueForMs) return ms
  throw new InvalidArgumentError(
    'Expected a number with one of the units s, min, h and d, such as 10min, and at most 10000d.',
  )
}
