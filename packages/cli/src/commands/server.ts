import { resolve } from 'node:path'
import { CommandError, typedName } from '@verdict/admin'
import { ownerName, participantName } from '@verdict/protocol'
import {
  addressOf,
  type ConfigurationOptions,
  findSelf,
  formatSecret,
  type Holder,
  makeToken,
  newestOf,
  newSecret,
  readConfiguration,
  readPeers,
  readSecrets,
  secretVariable,
  serverOwner,
  serverVariables,
  settings,
  storeLocation,
  tokenRoles,
} from '@verdict/server'
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { CommandContext } from '../command-context.ts'
import { list, minutes, seconds } from './options.ts'

/** The settings of a replica that a server has too. */
const shared = ['group', 'namespace', 'httpHost', 'httpPort', 'logLevel', 'maxStoreSize'] as const

/** Longer than the 15 s that a participant with a prepared branch may pause between two inquiries. */
const listenSeconds = 20

interface ServerOptions extends Pick<ConfigurationOptions, (typeof shared)[number]> {
  readonly peers: string
  readonly data: string
  readonly name?: string
  readonly listen?: string
  readonly nats?: string
  readonly revoked?: string
  readonly backups?: string
  readonly backupEvery: number
  readonly backupsKept: number
  readonly retentionMinutes?: number
  readonly foundingWait: number
}

interface TokenOptions {
  readonly peers: string
  readonly role: (typeof tokenRoles)[number]
  readonly calls?: readonly string[]
}

function peersOption(): Option {
  return new Option('--peers <hosts>', 'comma-separated addresses of all servers, each as [NAME=]HOST[:PORT]')
    .env(serverVariables.peers)
    .makeOptionMandatory()
}

/** Defines `verdict secret`. */
export function defineSecretCommand(command: Command, context: CommandContext): void {
  command
    .option('--renew', `print the secret in ${secretVariable} with the present time, so that it may found a group`)
    .addOption(new Option('--rotate', `print a successor of the secret in ${secretVariable}`).conflicts('renew'))
    .addHelpText('after', `\nExample:\n  export ${secretVariable}=$(verdict secret)`)
    .action(({ renew, rotate }: { readonly renew?: true; readonly rotate?: true }) => {
      const { random, wallMs, terminal } = context
      const current = (renew ?? rotate) && newestOf(readSecrets(process.env[secretVariable]))
      const made = current === undefined ? newSecret(random, 1, wallMs()) : newSecret(random, current.generation + 1, 0)
      terminal.out(`${formatSecret(current && renew ? { ...current, madeMs: wallMs() } : made)}\n`)
    })
}

/** Defines `verdict token`. */
export function defineTokenCommand(command: Command, context: CommandContext): void {
  command
    .argument('<name>')
    .addOption(peersOption())
    .addOption(new Option('--role <role>', 'what the holder may do').choices(tokenRoles).default(tokenRoles[0]))
    .option('--calls <names>', 'the only services that it may call', addNames)
    .addHelpText('after', '\nExample:\n  verdict token orders --peers a,b,c')
    .action((name: string, options: TokenOptions) => {
      const addresses = readPeers(options.peers).map((peer) => addressOf(peer))
      const secrets = readSecrets(process.env[secretVariable])
      context.terminal.out(`${makeToken(secrets, addresses, holderOf(typedName(name), options), context.wallMs())}\n`)
    })
}

/** @throws ProtocolError, CommandError */
function holderOf(name: string, { role, calls }: TokenOptions): Holder {
  if (role === 'participant' || role === 'service') participantName(name)
  if (role !== 'participant') ownerName(name)
  if (name === serverOwner)
    throw new CommandError('usage', `The name ${name} is reserved for the servers. Choose another one.`)
  if (calls !== undefined && (role === 'participant' || role === 'tool'))
    throw new CommandError(
      'usage',
      `A token with the role ${role} cannot call any service. Remove --calls, or choose another role.`,
    )
  // A service reaches its own database by a call, too.
  const own = role === 'service' ? [name] : []
  return {
    name,
    role,
    calls: calls && [...new Set([...calls.map((each) => participantName(typedName(each))), ...own])],
  }
}

/** Defines `verdict server`. */
export function defineServerCommand(command: Command): void {
  const variables = serverVariables
  command
    .addOption(peersOption())
    .addOption(
      new Option('--data <dir>', 'folder on a local disk for the state of this server')
        .env(variables.data)
        .argParser(localPath)
        .makeOptionMandatory(),
    )
    .addOption(
      new Option('--name <name>', 'which of the peers this server is (default: found by host name or address)').env(
        variables.name,
      ),
    )
    .addOption(
      new Option('--listen <host>', 'address that NATS listens on (default: all, unless the own host is loopback)').env(
        variables.listen,
      ),
    )
    .addOption(
      new Option(
        '--revoked <file>',
        'file with a name and a time in each line; earlier tokens of that name are refused',
      )
        .env(variables.revoked)
        .argParser(localPath),
    )
    .addOption(
      new Option('--backups <dir>', 'folder to which the group is saved on a schedule')
        .env(variables.backups)
        .argParser(localPath),
    )
    .addOption(
      new Option('--backup-every <minutes>', 'time between two backups')
        .env(variables.backupEvery)
        .argParser(minutes)
        .default(60),
    )
    .addOption(
      new Option('--backups-kept <n>', 'how many backups to keep')
        .env(variables.backupsKept)
        .argParser(count)
        .default(24),
    )
    .addOption(
      new Option('--retention-minutes <n>', 'how long a new group keeps settled transactions (default: 60)')
        .env(variables.retentionMinutes)
        .argParser(retention),
    )
    .addOption(
      new Option('--nats <urls>', 'use these NATS servers instead of starting one; tokens then do not apply')
        .env(variables.nats)
        .conflicts(['listen', 'revoked']),
    )
    // Only for tests: a shorter wait may miss a service of a lost group.
    .addOption(new Option('--founding-wait <seconds>').argParser(seconds).default(listenSeconds).hideHelp())
    .addHelpText(
      'after',
      `
The secret is read from ${secretVariable}. A server uses the port of its address (default: 4222) and the next one.
Write an IPv6 address in brackets, as in a=[fd00::1], and add --listen ::. To try three servers on one machine, give
each its own --name, --data and --http-port, and the peers a=127.0.0.1:5222,b=127.0.0.1:5224,c=127.0.0.1:5226.

Example:
  verdict server --peers a,b,c --data /data`,
    )
  for (const key of shared)
    command.option(settings[key].flag ?? '', `${settings[key].what} (env: ${settings[key].variable})`)
  command.action(async (options: ServerOptions) => {
    const secrets = readSecrets(process.env[secretVariable])
    const peers = readPeers(options.peers)
    const self = await findSelf(peers, options.name)
    const { data, nats, listen, revoked, backups, backupEvery, backupsKept, foundingWait } = options
    const { manifest, dataFolder } = storeLocation(data, self.name)
    const given = Object.fromEntries(shared.flatMap((key) => (options[key] === undefined ? [] : [[key, options[key]]])))
    const own = { replica: self.name, groupFile: manifest, dataFolder, ...(nats !== undefined && { natsUrl: nats }) }
    const [{ startProcess }, { runServer }] = await Promise.all([
      import('@verdict/server/start'),
      import('@verdict/server/run'),
    ])
    await startProcess(
      () => readConfiguration(process.env, { ...given, ...own }),
      (replica, context) =>
        runServer(
          {
            secrets,
            peers,
            self,
            replica,
            listen,
            revoked,
            data: resolve(data),
            usesOwnNats: nats !== undefined,
            backups:
              backups === undefined
                ? undefined
                : { folder: resolve(backups), everyMs: backupEvery * 60_000, kept: backupsKept },
            listenMs: foundingWait * 1_000,
            retentionMinutes: options.retentionMinutes,
          },
          context,
        ),
    )
  })
}

/**
 * Refuses texts that would silently name a folder in the working directory, although the operator means another place.
 */
function localPath(text: string): string {
  if (text.trim() === '') throw new InvalidArgumentError('Expected a path, but the value is empty.')
  if (/^[a-z][a-z\d+]*:\/\//i.test(text)) throw new InvalidArgumentError('Expected a path on this machine, not a URL.')
  if (/^[~$"']/.test(text))
    throw new InvalidArgumentError(`Expected a plain path, because only a shell interprets ${text.charAt(0)}.`)
  return text
}

/** Reads a list that may be given several times. */
function addNames(text: string, earlier?: readonly string[]): readonly string[] {
  return [...(earlier ?? []), ...list(text)]
}

/** Checks the range at startup, because the manifest is made only when all servers have met. */
function retention(text: string): number {
  if (Number(text) >= 0.5 && Number(text) <= 525_600) return Number(text)
  throw new InvalidArgumentError('Expected a number of minutes from 0.5 to 525600, which is one year.')
}

function count(text: string): number {
  if (/^\s*[1-9]\d{0,5}\s*$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Expected a whole number greater than 0.')
}
