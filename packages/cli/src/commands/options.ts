import { CommandError, defaultTimeoutMs, typedName } from '@verdict/admin'
import { maxLabelLength, maxTextLength, type Revision } from '@verdict/protocol'
import { natsVariables } from '@verdict/runtime'
import { nameInToken } from '@verdict/runtime/internal'
import { tokenOfMachine } from '@verdict/server'
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { ConnectionOptions } from '../requests/connection.ts'

/** Options of a command that sends requests to a group. */
export interface RequestOptions extends ConnectionOptions {
  readonly json?: true
}

/** Options of a command for one group. */
export interface GroupOptions extends RequestOptions {
  readonly group: string
}

/** Options of a command that cannot be undone. */
export interface DecisionOptions extends RequestOptions {
  readonly by: string
  readonly because: string
  readonly yes?: true
}

/** Adds the options for the connection to a group. */
export function withRequestOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--servers <urls>', 'a token from `verdict token`, or comma-separated URLs of NATS servers')
        .env('VERDICT_NATS_URL')
        .default('nats://127.0.0.1:4222'),
    )
    .option('--user <name>', `NATS user; the password is read from ${natsVariables.pass}`)
    .option('--creds <file>', 'NATS credentials file')
    .option('--nkey <file>', 'file with the NKey seed of a NATS user')
    .option('--tls-ca <file>', 'CA certificate used to verify the NATS servers')
    .option('--tls-cert <file>', 'client certificate for NATS')
    .option('--tls-key <file>', 'private key of the client certificate')
    .addOption(namespaceOption())
    .addOption(
      new Option(
        '--owner <name>',
        'owner name to send requests as; must match the NATS permissions of the login; not needed with a token',
      )
        .env('VERDICT_OWNER')
        .argParser(typedName)
        .default('cli'),
    )
    .addOption(
      new Option('--timeout <seconds>', 'how long to wait for each reply')
        .argParser(seconds)
        .default(defaultTimeoutMs / 1000),
    )
    .addOption(jsonOption())
    .hook('preAction', (_, action) => useToken(action))
}

/**
 * On the machine of a server, commands need no address. With a token they need no `--owner`, because the token has a
 * name.
 */
function useToken(command: Command): void {
  const isDefault = (option: string): boolean => command.getOptionValueSource(option) === 'default'
  const hasAddress = !isDefault('servers') && command.getOptionValue('servers') !== ''
  const own = hasAddress ? undefined : tokenOfMachine(process.env, command.getOptionValue('owner'))
  if (own !== undefined) command.setOptionValueWithSource('servers', own, 'implied')
  const name = isDefault('owner') ? nameInToken(command.getOptionValue('servers')) : undefined
  if (name !== undefined) command.setOptionValueWithSource('owner', name, 'implied')
}

/** Adds the options for requests to one group. */
export function withGroupOptions(command: Command): Command {
  return withRequestOptions(command).addOption(groupOption())
}

/** Adds the options for the connection to the database of a service. */
export function withDatabaseOptions(command: Command): Command {
  return command
    .requiredOption('--database <url>', "the URL of the service's database, or the name of a variable that contains it")
    .addOption(new Option('--proxy <mode>', "as in the service's options for PostgreSQL").choices(['session']))
}

/** Adds the options of an operator command: `--by`, `--because` and `--yes`. */
export function withDecisionOptions(command: Command): Command {
  return withRequestOptions(command)
    .addOption(byOption())
    .addOption(becauseOption())
    .option('--yes', 'confirm the change; without it, the command only shows the current state')
    .hook('preAction', (_, decision) => checkReasons(decision.opts<Partial<DecisionOptions>>()))
}

/** Reports both missing options at once. */
function checkReasons({ by, because }: Partial<DecisionOptions>): void {
  const missing = [...(by === undefined ? ['--by NAME'] : []), ...(because === undefined ? ['--because TEXT'] : [])]
  if (missing.length === 0) return
  throw new CommandError('usage', `This command records who ran it and why. Add ${missing.join(' ')}.`)
}

/** The option `--by`, which records the operator's name. */
export function byOption(): Option {
  return new Option('--by <name>', 'your name, which is recorded; required except for settings and restores').argParser(
    textUpTo(maxLabelLength),
  )
}

/** The option `--because`, which records the operator's reason. */
export function becauseOption(): Option {
  return new Option('--because <text>', 'your reason, which is recorded; required with --by').argParser(
    textUpTo(maxTextLength),
  )
}

function textUpTo(maxLength: number): (text: string) => string {
  return (text) => {
    const trimmed = text.trim()
    if (trimmed.length > 0 && trimmed.length <= maxLength) return trimmed
    throw new InvalidArgumentError(`Expected 1 to ${maxLength} characters.`)
  }
}

/** The option that names the first token of all subjects. */
export function namespaceOption(): Option {
  return new Option('--namespace <name>', 'prefix of all NATS subjects')
    .env('VERDICT_NAMESPACE')
    .argParser(typedName)
    .default('verdict')
}

/** The option that names a group. */
export function groupOption(): Option {
  return new Option('--group <name>', "the group's name").env('VERDICT_GROUP').argParser(typedName).default('main')
}

export function jsonOption(description = 'print only JSON'): Option {
  return new Option('--json', description)
}

/** Reads the name of the algorithm by which a group agrees. */
export function consensusName(text: string): 'raft' | 'paxos' {
  const name = typedName(text)
  if (name === 'raft' || name === 'paxos') return name
  throw new InvalidArgumentError('Expected raft or paxos.')
}

/** Reads a list with commas between its items. */
export function list(text: string): string[] {
  return text.split(',').map((item) => item.trim())
}

/** Reads a list of replica ids. */
export function replicaIds(text: string): string[] {
  const ids = list(text).map(typedName)
  if (ids.every((id) => /^[a-z0-9-]{1,32}$/.test(id))) return ids
  throw new InvalidArgumentError('Expected replica ids, such as n1,n2-4kq7xzd.')
}

/** Reads a revision or a token. */
export function revision(text: string): Revision {
  if (/^\s*[1-9]\d{0,15}\s*$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text) as Revision
  throw new InvalidArgumentError('Expected a positive integer, as reported by the group.')
}

/** Reads a number of items. */
export function positiveInteger(text: string): number {
  if (/^\s*[1-9]\d{0,8}\s*$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Expected a positive integer.')
}

/** Reads minutes, also fractions. */
export function minutes(text: string): number {
  const value = Number(text)
  if (text.trim() !== '' && value > 0 && Number.isFinite(value)) return value
  throw new InvalidArgumentError('Expected a number of minutes greater than 0.')
}

/** Reads seconds, also fractions. */
export function seconds(text: string): number {
  const value = Number(text)
  if (text.trim() !== '' && value > 0 && value <= 3600) return value
  throw new InvalidArgumentError('Expected a number of seconds greater than 0 and at most 3600.')
}

/** Reads a TCP port. */
export function port(text: string): number {
  const value = /^\d{1,5}$/.test(text.trim()) ? Number(text) : 0
  if (value > 0 && value <= 65_535) return value
  throw new InvalidArgumentError('Expected a port from 1 to 65535.')
}
