import { envText, natsVariables, placeVariables, readText } from '@verdict/runtime'
import { whyUnread } from '@verdict/runtime/internal'
import { z } from 'zod'

/** Configuration of a replica's process. Each key is one of the configuration file; `settings` has its other names. */
export interface Configuration {
  /** Which replica of the group this process is. */
  readonly replica: string
  /** The manifest that `verdict group init` wrote. */
  readonly groupFile: string
  /** The replica's own store, made by `verdict group init`. */
  readonly dataFolder: string
  /** Largest size of the store in bytes. The default of the log if undefined. */
  readonly maxStoreSize?: number | undefined
  /** Servers of NATS, with commas between them. */
  readonly natsUrl: string
  /** Login for NATS, and its certificates. Each is the option of `connectNats` of that name. */
  readonly natsUser?: string | undefined
  readonly natsPassword?: string | undefined
  readonly natsToken?: string | undefined
  readonly natsNkey?: string | undefined
  readonly natsCreds?: string | undefined
  readonly natsTlsCa?: string | undefined
  readonly natsTlsCert?: string | undefined
  readonly natsTlsKey?: string | undefined
  /** First token of every subject. Several installations may share one NATS. */
  readonly namespace: string
  /** Name of the group that the manifest must have. */
  readonly group?: string | undefined
  readonly httpHost: string
  /** Port of the health endpoints. With 0 the system picks one, which the log names. */
  readonly httpPort: number
  readonly logLevel: 'debug' | 'info' | 'warn' | 'error' | 'silent'
}

export const defaultHttpPort = 8081

/** A port: a number in the file, digits in the environment. An empty text is an error, not port 0. */
const port = z
  .union([z.number(), z.string().regex(/^\d+$/).transform(Number)], { error: 'expected a number' })
  .pipe(z.int().min(0).max(65_535))

const sizeUnits = ['', 'k', 'm', 'g', 't']

/** A smaller store has no room to complete transactions that have begun. */
const minStoreSize = 64 * 1024 * 1024

/**
 * A size: bytes in the file, or a text such as `32 GiB`. Each unit is 1024 times the one before, with or without an i.
 */
const size = z
  .union([z.number(), z.string().transform(bytesIn)])
  .pipe(
    z
      .number({ error: 'expected a size, such as 32GiB' })
      .min(minStoreSize, { error: 'expected at least 64MiB' })
      .transform(Math.floor),
  )
  .optional()

function bytesIn(typed: string): number | undefined {
  const [, number, unit = ''] = /^(\d+(?:\.\d+)?)\s*([kmgt]?)(?:i?b)?$/i.exec(typed) ?? []
  return number === undefined ? undefined : Number(number) * 1024 ** sizeUnits.indexOf(unit.toLowerCase())
}

const text = z.string().min(1).optional()

const schema: z.ZodType<Configuration> = z.strictObject({
  replica: z.string().min(1),
  groupFile: z.string().min(1),
  dataFolder: z.string().min(1),
  maxStoreSize: size,
  natsUrl: z.string().min(1).default('nats://127.0.0.1:4222'),
  natsUser: text,
  natsPassword: text,
  natsToken: text,
  natsNkey: text,
  natsCreds: text,
  natsTlsCa: text,
  natsTlsCert: text,
  natsTlsKey: text,
  namespace: z
    .string()
    .toLowerCase()
    .regex(/^[a-z0-9-]{1,32}$/)
    .default('verdict'),
  group: z.string().toLowerCase().min(1).optional(),
  httpHost: z.string().min(1).default('127.0.0.1'),
  httpPort: port.default(defaultHttpPort),
  logLevel: z
    .string()
    .toLowerCase()
    .pipe(z.enum(['debug', 'info', 'warn', 'error', 'silent']))
    .default('info'),
})

/**
 * Names of a setting in the environment and on the command line. A secret has no option, since other users of the
 * machine can read command lines.
 */
export interface Setting {
  readonly variable: string
  readonly flag?: string
  readonly what: string
}

/** The other commands use the same names for the same settings. */
export const settings: Readonly<Record<keyof Configuration, Setting>> = {
  replica: { variable: 'VERDICT_REPLICA', flag: '--replica <id>', what: 'id or name of the replica to run' },
  groupFile: {
    variable: 'VERDICT_GROUP_FILE',
    flag: '--group-file <file>',
    what: 'the manifest that `verdict group init` wrote',
  },
  dataFolder: {
    variable: 'VERDICT_DATA_FOLDER',
    flag: '--data-folder <dir>',
    what: "folder of the replica's store, created by `verdict group init` or `verdict group add`",
  },
  maxStoreSize: {
    variable: 'VERDICT_MAX_STORE_SIZE',
    flag: '--max-store-size <size>',
    what: 'size limit of the store; the replica stops when it is reached (default: 16GiB, minimum: 64MiB)',
  },
  natsUrl: {
    variable: natsVariables.servers,
    flag: '--servers <urls>',
    what: 'comma-separated URLs of NATS servers',
  },
  natsUser: {
    variable: natsVariables.user,
    flag: '--user <name>',
    what: `NATS user; the password is read from ${natsVariables.pass}`,
  },
  natsPassword: { variable: natsVariables.pass, what: 'password of the NATS user' },
  natsToken: { variable: natsVariables.token, what: 'NATS authentication token' },
  natsNkey: {
    variable: natsVariables.nkey,
    flag: '--nkey <file>',
    what: 'file with the NKey seed of a NATS user',
  },
  natsCreds: { variable: natsVariables.creds, flag: '--creds <file>', what: 'NATS credentials file' },
  natsTlsCa: {
    variable: natsVariables.ca,
    flag: '--tls-ca <file>',
    what: 'CA certificate used to verify the NATS servers',
  },
  natsTlsCert: { variable: natsVariables.cert, flag: '--tls-cert <file>', what: 'client certificate for NATS' },
  natsTlsKey: { variable: natsVariables.key, flag: '--tls-key <file>', what: 'private key of the client certificate' },
  namespace: { variable: placeVariables.namespace, flag: '--namespace <name>', what: 'prefix of all NATS subjects' },
  group: {
    variable: placeVariables.group,
    flag: '--group <name>',
    what: 'name of the coordinator group; the replica rejects the manifest of any other group',
  },
  httpHost: {
    variable: 'VERDICT_HTTP_HOST',
    flag: '--http-host <host>',
    what: 'address that the health endpoints listen on; :: means all addresses',
  },
  httpPort: {
    variable: 'VERDICT_HTTP_PORT',
    flag: '--http-port <n>',
    what: 'port of the health endpoints; with 0, a free port is chosen and logged',
  },
  logLevel: {
    variable: 'VERDICT_LOG_LEVEL',
    flag: '--log-level <level>',
    what: 'debug, info, warn, error or silent',
  },
}

/** The file that has settings by their keys. */
export const configurationFile: Setting = {
  variable: 'VERDICT_CONFIG',
  flag: '--config <file>',
  what: 'JSON file with any of these settings',
}

const fileName = configurationFile.variable

/** The variables for the options of `verdict server`. */
export const serverVariables = {
  peers: 'VERDICT_PEERS',
  data: 'VERDICT_DATA',
  name: 'VERDICT_NAME',
  listen: 'VERDICT_LISTEN',
  nats: 'VERDICT_OWN_NATS',
  revoked: 'VERDICT_REVOKED',
  backups: 'VERDICT_BACKUPS',
  backupEvery: 'VERDICT_BACKUP_EVERY',
  backupsKept: 'VERDICT_BACKUPS_KEPT',
  retentionMinutes: 'VERDICT_RETENTION_MINUTES',
} as const

/** Variables that only services or other commands use. A replica ignores them. */
const ofOthers = [
  'VERDICT_ALLOW',
  'VERDICT_ESCAPES',
  'VERDICT_ESCAPES_IGNORE',
  'VERDICT_OWNER',
  'VERDICT_SECRET',
  ...Object.values(serverVariables),
]

/** Settings that are not stripped of surrounding quotes and spaces, because those may be part of a secret. */
const secrets: ReadonlySet<string> = new Set<keyof Configuration>(['natsPassword', 'natsToken'])

/**
 * Variables that Kubernetes sets in every pod for each Service of the namespace, for example `verdict-coordinator`.
 * Only the value distinguishes such a `VERDICT_HTTP_PORT` from the setting.
 */
const serviceLinks = {
  names: /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/,
  port: { name: /_PORT$/, value: /^(tcp|udp|sctp):\/\// },
}

/** The configuration cannot be used. The message names each key, what was found and what was expected. */
export class ConfigurationError extends Error {
  override readonly name = 'ConfigurationError'
  readonly code = 'bad-configuration'
}

/** Settings from a command line, by their keys, and the file that has others. */
export type ConfigurationOptions = { readonly [Key in keyof Configuration]?: string } & { readonly config?: string }

/**
 * Reads the configuration. The command line comes before the environment, then the file that `--config` or
 * `VERDICT_CONFIG` names, then the defaults.
 * @throws ConfigurationError
 */
export function readConfiguration(
  processEnv: Readonly<Record<string, string | undefined>>,
  { config, ...options }: ConfigurationOptions = {},
): Configuration {
  const environment = Object.fromEntries(Object.entries(processEnv).filter((variable) => !isServiceLink(variable)))
  refuseUnknownNames(environment)
  const named = config ?? environment[fileName]
  const file = named && envText(named)
  const fromFile = file === undefined ? {} : readFile(file)
  const variables = Object.fromEntries(
    Object.entries(settings).flatMap(([key, { variable }]) =>
      environment[variable] === undefined ? [] : [[key, environment[variable]]],
    ),
  )
  const parsed = schema.safeParse(
    withoutQuotes({ ...withoutLogin({ ...fromFile, ...variables }, options), ...options }),
    { error: describeMissing },
  )
  if (parsed.success) return parsed.data
  const problems = parsed.error.issues.map(
    ({ path, message }) => `  ${origin(path[0], { options, variables, file })}: ${message}`,
  )
  throw new ConfigurationError(`The configuration cannot be used:\n${problems.join('\n')}`)
}

/**
 * Adds the settings of the configuration file to the environment, for the other commands. Variables that are set win.
 * @throws ConfigurationError
 */
export function withFileOf(
  environment: Readonly<Record<string, string | undefined>>,
): Readonly<Record<string, string | undefined>> {
  const named = environment[fileName]
  if (!named) return environment
  const fromFile = Object.entries(readFile(envText(named))).flatMap(([key, value]) => {
    const setting = Object.entries(settings).find(([known]) => known === key)?.[1]
    return setting === undefined ? [] : [[setting.variable, String(value)]]
  })
  return { ...Object.fromEntries(fromFile), ...environment }
}

/**
 * A process has one login. If the command line has one, all others are ignored, except for the password of its user.
 */
function withoutLogin(settings: object, options: ConfigurationOptions): object {
  const logins: readonly string[] = ['natsUser', 'natsToken', 'natsNkey', 'natsCreds'] satisfies (keyof Configuration)[]
  if (!logins.some((key) => Object.hasOwn(options, key))) return settings
  const isRetained = (key: string): boolean =>
    !logins.includes(key) && (key !== 'natsPassword' || options.natsUser !== undefined)
  return Object.fromEntries(Object.entries(settings).filter(([key]) => isRetained(key)))
}

/** Removes quotes and spaces that a file of variables leaves around a value. */
function withoutQuotes(settings: object): object {
  const clean = ([key, value]: [string, unknown]): [string, unknown] =>
    typeof value === 'string' && !secrets.has(key) ? [key, envText(value)] : [key, value]
  return Object.fromEntries(Object.entries(settings).map(clean))
}

function isServiceLink([name, value = '']: readonly [string, string | undefined]): boolean {
  const { names, port } = serviceLinks
  return names.test(name) || (port.name.test(name) && port.value.test(value))
}

/** Refuses unknown variables: a misspelt name would otherwise be ignored, and its default used. */
function refuseUnknownNames(environment: Readonly<Record<string, string | undefined>>): void {
  const known = [...Object.values(settings).map(({ variable }) => variable), fileName]
  const unknown = Object.keys(environment).filter(
    (name) => name.startsWith('VERDICT_') && !known.includes(name) && !ofOthers.includes(name),
  )
  if (unknown.length === 0) return
  throw new ConfigurationError(`${unknown.join(', ')}: no such setting. Expected one of ${known.join(', ')}.`)
}

/** Reads the file. Errors contain neither its content nor an unreadable path: both may be secrets. */
function readFile(path: string): object {
  const refuse = (found: string): ConfigurationError =>
    new ConfigurationError(`${fileName}: expected the path of a readable file with one JSON object. ${found}.`)
  let text: string
  try {
    text = readText(path)
  } catch (error) {
    throw refuse(`It cannot be read (${whyUnread(error, path)})`)
  }
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (error) {
    const [where = ''] = / at position .*/.exec(String(error)) ?? []
    throw refuse(`${path} is not valid JSON${where}`)
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw refuse(`${path} contains JSON that is not an object`)
  return value
}

function describeMissing({ code, input }: { readonly code: string; readonly input?: unknown }): string | undefined {
  return code === 'invalid_type' && input === undefined ? 'not set, and it has no default' : undefined
}

/** Names the source of a setting, or where it can be set, for an error. */
function origin(
  key: PropertyKey | undefined,
  {
    options,
    variables,
    file,
  }: { readonly options: object; readonly variables: object; readonly file: string | undefined },
): string {
  const setting = Object.entries(settings).find(([known]) => known === key)?.[1]
  if (setting === undefined) return file ?? String(key)
  const flag = setting.flag?.split(' ')[0]
  if (flag !== undefined && Object.hasOwn(options, String(key))) return flag
  const { variable } = setting
  if (Object.hasOwn(variables, String(key))) return variable
  return file === undefined ? variable : `${String(key)} in ${file} (or ${variable})`
}
