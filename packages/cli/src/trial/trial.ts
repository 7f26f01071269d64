// The entry point of `verdict doctor --trial`. It is imported on demand, because it loads the conformance suite.

import { CommandError } from '@verdict/admin'
import { faultInAddress as faultInMysqlAddress } from '@verdict/mysql/internal'
import { faultInAddress as faultInPostgresAddress } from '@verdict/postgres/internal'
import { messageOf } from '@verdict/protocol/internal'
import { envText } from '@verdict/runtime'
import { type CommandContext, print } from '../command-context.ts'
import { isMysqlUrl } from '../requests/database.ts'
import { describeTrial } from './report.ts'
import { allRules } from './rules.ts'
import { runTrial } from './run.ts'
import { type Scratch, TrialError, type TrialOptions } from './scratch.ts'

export type { TrialOptions }

const trustedStorage = 'With --durability trust-storage, the trial assumes that the storage is durable.'
const keptTables =
  "With --in-place, Verdict's tables stay in the database. Drop the database yourself if no service uses it."

/**
 * Runs the conformance rules on a user's server, and prints the report.
 * @throws CommandError unless the database has passed
 */
export async function trialCommand(
  context: CommandContext,
  options: TrialOptions & { readonly database?: readonly string[]; readonly json?: true },
): Promise<void> {
  const [variable, ...others] = options.database ?? []
  if (variable === undefined || others.length > 0)
    throw new CommandError(
      'usage',
      '--trial checks one database, as in: verdict doctor --database DATABASE_URL --trial',
    )
  const scratch = await scratchFor(variable, options)
  const { err, paint } = context.terminal
  const report = await withoutExit(err, (signal) => {
    err(`Trial ${scratch.run} takes about a minute. If it is killed, run the same command to see what it has left.\n`)
    return runTrial(scratch, allRules, signal)
  })
  const limits = [
    ...report.limits,
    ...(options.durability ? [trustedStorage] : []),
    ...(options.inPlace ? [keptTables] : []),
  ]
  print(context, options.json, { ...report, limits }, (data) => describeTrial(data, paint))
  if (report.result !== 'passed') throw new CommandError('failure', `The trial of ${variable} did not pass.`)
}

/** Checks the URL in a variable, and loads the driver for it. */
async function scratchFor(variable: string, options: TrialOptions): Promise<Scratch<object>> {
  const url = envText(process.env[variable] ?? '')
  const isMysql = isMysqlUrl(url)
  const fault = isMysql ? faultInMysqlAddress({ uri: url }) : faultInOtherUrl(url)
  if (fault !== undefined)
    throw new CommandError('usage', `The variable ${variable} does not contain a database URL: ${fault}`)
  if (options.proxy && isMysql) throw new CommandError('usage', '--proxy exists only for PostgreSQL.')
  if (options.proxy && !options.inPlace)
    throw new CommandError(
      'usage',
      "--proxy needs --in-place and an empty database, because a proxy's idle sessions would keep a scratch database from being dropped.",
    )
  try {
    if (isMysql) return new (await import('./mysql.ts')).MysqlScratch(url, options)
    return new (await import('./postgres.ts')).PostgresScratch(url, options)
  } catch (cause) {
    const driver = isMysql ? 'mysql2' : 'pg'
    const [why = ''] = messageOf(cause).split('\n')
    const detail = why.endsWith(`npm install ${driver}`) ? '' : ` (${why})`
    throw new CommandError('failure', `The trial needs the package ${driver}: npm install ${driver}${detail}`, {
      cause,
    })
  }
}

function faultInOtherUrl(connectionString: string): string | undefined {
  if (connectionString === '') return 'It is not set.'
  if (!/^postgres(ql)?:\/\//i.test(connectionString)) return 'It must begin with postgres://, mysql:// or mariadb://.'
  return faultInPostgresAddress({ connectionString }, { connectionString })
}

/**
 * Aborts `work` on events that would end the process, and so leave prepared transactions. That includes a second
 * Ctrl-C.
 */
async function withoutExit<T>(err: (text: string) => void, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const stop = new AbortController()
  const onSignal = (): void => {
    stop.abort()
    err('Stopping after the current rule, and cleaning up.\n')
  }
  // A rule that fails can leave statements running, whose errors have no handler.
  const onError = (error: unknown): void => stop.abort(new TrialError(messageOf(error), 'Run the trial again.'))
  const listeners: readonly (readonly [NodeJS.EventEmitter, string, (error: unknown) => void])[] = [
    [process, 'SIGINT', onSignal],
    [process, 'SIGTERM', onSignal],
    [process, 'SIGHUP', onSignal],
    [process, 'uncaughtException', onError],
    [process, 'unhandledRejection', onError],
    [process.stderr, 'error', () => stop.abort()],
  ]
  for (const [emitter, event, listener] of listeners) emitter.on(event, listener)
  try {
    return await work(stop.signal)
  } finally {
    for (const [emitter, event, listener] of listeners) emitter.off(event, listener)
  }
}
