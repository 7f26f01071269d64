import { isDeepStrictEqual } from 'node:util'
import { CommandError } from '@verdict/admin'
import {
  decodePayload,
  encodePayload,
  maxSettingBytes,
  type Payload,
  type Revision,
  type Viewed,
} from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import { readText } from '@verdict/runtime'
import { type Command, Option } from 'commander'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { assign, type WantedChange } from '../requests/assign.ts'
import { listKeys, readKey, typedKey, waitForChange } from '../requests/keys.ts'
import { escapeControlCharacters } from '../terminal/control-characters.ts'
import { nameOf, toJson } from '../terminal/keys.ts'
import { table } from '../terminal/table.ts'
import { becauseOption, byOption, type GroupOptions, positiveInteger, revision, withGroupOptions } from './options.ts'
import { showResolution } from './transaction.ts'

interface ListOptions extends GroupOptions {
  readonly limit?: number
  readonly after?: string
}

interface ChangeOptions extends GroupOptions {
  readonly expect?: Revision
}

interface SetOptions extends ChangeOptions {
  readonly file?: string
  readonly by?: string
  readonly because?: string
}

/** A setting, as `--json` prints it. */
export interface ShownSetting {
  readonly name: string
  readonly value: unknown
  readonly revision: number
  /** The operator, owner name and reason of the last change, if they were recorded. */
  readonly changed?: { readonly by: string; readonly as: string; readonly because: string; readonly at: string }
}

/** How long one long poll for the next change takes, until it is repeated. */
const watchingMs = 30_000

/** Defines `verdict setting list`, `get`, `set`, `delete` and `watch`. */
export function defineSettingCommand(settings: Command, context: CommandContext): void {
  withGroupOptions(settings.command('list'))
    .description('show all settings')
    .option('--limit <count>', 'show only this many settings', positiveInteger)
    .option('--after <name>', 'show the settings that follow this one')
    .action((options: ListOptions) => list(context, options))
  withGroupOptions(settings.command('get <name>'))
    .description('print the value of a setting')
    .action((name: string, options: GroupOptions) => get(context, name, options))
  withGroupOptions(settings.command('set <name> [value]'))
    .description('set a setting to a JSON value; fails if the setting changes concurrently')
    .option('--file <file>', 'read the value from this file')
    .addOption(expectOption())
    .addOption(byOption())
    .addOption(becauseOption())
    .addHelpText(
      'after',
      `\nExample:\n  verdict setting set orders/routing '{ "shard": "b" }' --by alice --because "shard a is full"`,
    )
    .action((name: string, value: string | undefined, options: SetOptions) => set(context, name, value, options))
  withGroupOptions(settings.command('delete <name>'))
    .description('delete the value of a setting')
    .addOption(expectOption())
    .action((name: string, options: ChangeOptions) => change(context, name, {}, options))
  withGroupOptions(settings.command('watch <name>'))
    .description('print the value of a setting and every later value, until interrupted')
    .action((name: string, options: GroupOptions) => watch(context, name, options))
}

function expectOption(): Option {
  const none = 0 as Revision
  return new Option(
    '--expect <revision>',
    'change the setting only if it has this revision; use absent to require that it has no value',
  ).argParser((text) => (['absent', '0'].includes(text.trim()) ? none : revision(text)))
}

async function list(context: CommandContext, options: ListOptions): Promise<void> {
  const after = options.after === undefined ? undefined : typedKey('setting', options.after)
  const shown = await withGroup(context, options, async (client, group) => {
    const keys = await listKeys(client, group, 'setting', options.limit ?? Infinity, after)
    const viewed = await Promise.all(keys.map((key) => readKey(client, group, key)))
    return { group, settings: viewed.filter(({ occupants }) => occupants.length > 0).map(show) }
  })
  print(context, options.json, shown, () => {
    const { group, settings } = shown // values are escaped after they are written as JSON, which keeps their meaning
    if (settings.length === 0) return `group ${group}: there are no settings\n`
    const rows = settings.map(({ name, value, revision, changed }) => [
      name,
      String(revision),
      JSON.stringify(value),
      changed === undefined ? '' : `by ${changed.by} (as ${changed.as}) at ${changed.at}: ${changed.because}`,
    ])
    const isExplained = settings.some(({ changed }) => changed !== undefined)
    const columns = [{ title: 'SETTING' }, { title: 'REVISION', align: 'right' }, { title: 'VALUE' }] as const
    const shownColumns = isExplained ? [...columns, { title: 'CHANGED' }] : columns
    return table(shownColumns, escapeControlCharacters(rows), context.terminal.paint)
  })
}

async function get(context: CommandContext, name: string, options: GroupOptions): Promise<void> {
  const key = typedKey('setting', name)
  const viewed = await withGroup(context, options, (client, group) => readKey(client, group, key))
  if (viewed.occupants.length === 0) throw new CommandError('notFound', `The setting ${name} has no value.`)
  printValue(context, options, show(viewed))
  if (inexactJson(viewed) !== undefined)
    context.terminal.err(
      `${describeInexact(name)} Passing this output to \`verdict setting set\` would not store the same value.\n`,
    )
}

/** Prints the value as JSON that `set` reads back. The terminal escapes the control characters that remain in it. */
function printValue(context: CommandContext, { json }: GroupOptions, shown: ShownSetting): void {
  print(context, json, shown, () => `${JSON.stringify(shown.value)}\n`)
}

/** Returns the JSON that is printed for a setting, if it differs from the stored value. */
function inexactJson({ occupants: [set] }: Viewed): unknown {
  if (set?.value === undefined) return undefined
  try {
    const json = toJson(set.value)
    return isDeepStrictEqual(json, decodePayload(set.value, 'A value')) ? undefined : json
  } catch {
    return undefined // a value that cannot be decoded is never printed, and `set` must be able to replace it
  }
}

function describeInexact(name: string): string {
  return `The setting ${name} contains a value that JSON cannot represent, such as a Date, a bigint, a Map, a Set, bytes, undefined or NaN.`
}

/** @throws CommandError if the new value is the inexact JSON that `get` prints for the current one */
function refuseInexactCopy(current: Viewed, value: Payload): void {
  if (!isDeepStrictEqual(inexactJson(current), decodePayload(value, 'The value'))) return
  throw new CommandError(
    'unsafe',
    `Nothing was changed. ${describeInexact(nameOf(current.place))} The new value is its JSON form, so only the types would change. ` +
      'If you want that, set the value from a program, or delete the setting first.',
  )
}

async function set(
  context: CommandContext,
  name: string,
  value: string | undefined,
  options: SetOptions,
): Promise<void> {
  if ((value === undefined) === (options.file === undefined))
    throw new CommandError('usage', 'Pass either a JSON value or --file, but not both.')
  const { by, because } = options
  if ((by === undefined) !== (because === undefined))
    throw new CommandError('usage', 'Pass --by NAME and --because TEXT together, or omit both.')
  const order = by !== undefined && because !== undefined && { by, because }
  const payload = value === undefined ? storedValue(options.file ?? '') : typedValue(value)
  await change(context, name, { value: payload, ...(order && { order }) }, options)
}

async function change(
  context: CommandContext,
  name: string,
  wanted: WantedChange,
  options: ChangeOptions,
): Promise<void> {
  const key = typedKey('setting', name)
  const viewed = await withGroup(context, options, async (client, group) => {
    const current = await readKey(client, group, key)
    if (wanted.value !== undefined) refuseInexactCopy(current, wanted.value)
    await assign(client, group, key, { ...wanted, expect: options.expect ?? current.version })
    return await readKey(client, group, key)
  })
  const shown = viewed.occupants.length === 0 ? { name, value: null, revision: 0 } : show(viewed)
  printValue(context, options, shown)
}

async function watch(context: CommandContext, name: string, options: GroupOptions): Promise<void> {
  const key = typedKey('setting', name)
  await withGroup(context, options, async (client, group) => {
    let viewed: Viewed | undefined = await readKey(client, group, key)
    for (let version = viewed.version; ;) {
      if (viewed !== undefined) {
        version = viewed.version
        const isSet = viewed.occupants.length > 0
        const shown = isSet ? show(viewed) : { name, value: null, revision: 0 }
        const text = isSet ? JSON.stringify(shown.value) : '(no value)'
        context.terminal.out(`${options.json ? JSON.stringify(shown) : text}\n`)
      }
      viewed = await waitForChange(client, group, key, version, watchingMs)
    }
  })
}

function show({ place: key, occupants: [set] }: Viewed): ShownSetting {
  const shown = { name: nameOf(key), value: toJson(set?.value), revision: set?.mark ?? 0 }
  return set?.changed === undefined ? shown : { ...shown, changed: showResolution(set.changed) }
}

/**
 * Reads a value from a file.
 * @throws CommandError that names the file, but none of its content: it may be the wrong file
 */
function storedValue(file: string): Payload {
  let text: string
  try {
    text = readText(file)
  } catch (cause) {
    const why = messageOf(cause)
    throw new CommandError('usage', `${file} cannot be read: ${why}.`, { cause })
  }
  return read(text, () => `${file} ${text.trim() === '' ? 'is empty: expected JSON' : 'is not valid JSON'}.`)
}

function typedValue(text: string): Payload {
  const excerpt = text.length > 60 ? `${text.slice(0, 60)}…` : text
  return read(
    text,
    (why) => `${excerpt} is not valid JSON: ${why}. A string needs double quotes, protected from the shell: '"eu"'.`,
  )
}

function read(text: string, describe: (why: string) => string): Payload {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (cause) {
    throw new CommandError('usage', describe(messageOf(cause)))
  }
  const lost = lostNumber(text)
  if (lost !== undefined)
    throw new CommandError('usage', `${lost} is too large to be stored exactly as a number. Pass it as a string.`)
  const payload = encodePayload(value, 'The value')
  if (payload.length <= maxSettingBytes) return payload
  throw new CommandError(
    'usage',
    `The value has ${payload.length} bytes, but the fixed limit is ${maxSettingBytes}. Store the data elsewhere, and put its location in the setting.`,
  )
}

/**
 * Finds a number in a JSON text that JavaScript cannot represent. A number in the form in which JavaScript prints it is
 * accepted.
 */
function lostNumber(text: string): string | undefined {
  const tokens = text.match(/"(?:\\.|[^"\\])*"|-?\d[\d.eE+-]*/g) ?? []
  return tokens.find((token) => {
    if (token.startsWith('"')) return false
    const number = Number(token)
    if (String(number) === token) return false
    return !Number.isFinite(number) || (/^-?\d+$/.test(token) && BigInt(token) !== BigInt(number))
  })
}
