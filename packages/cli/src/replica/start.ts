import { labels } from '@verdict/protocol/telemetry'
import { createLog, startTelemetry } from '@verdict/telemetry'
import { version } from '../version.ts'
import { type Configuration, type ConfigurationOptions, readConfiguration } from './configuration.ts'

/** Error codes that only another configuration or manifest can fix. */
const unusable: readonly unknown[] = ['bad-configuration', 'bad-manifest', 'bad-nats-options']

/** Runs a replica in this process. Options of the command line come before variables. */
export async function start(options: ConfigurationOptions = {}): Promise<void> {
  try {
    await run(readConfiguration(process.env, options))
  } catch (error) {
    fail(error)
  }
}

function fail(error: unknown): void {
  // A configuration error is printed as a plain message, and an unexpected error with its stack.
  const isExpected = error instanceof Error && 'code' in error
  process.stderr.write(`${isExpected ? error.message : String(error instanceof Error ? error.stack : error)}\n`)
  process.exit(codesOf(error).some((code) => unusable.includes(code)) ? 2 : 1)
}

/** Returns the codes of an error and its causes. */
function codesOf(error: unknown): readonly unknown[] {
  return error instanceof Error ? ['code' in error && error.code, ...codesOf(error.cause)] : []
}

/** Starts telemetry before the module of the replica is imported. */
async function run(settings: Configuration): Promise<void> {
  const log = createLog({ name: 'coordinator', level: settings.logLevel, base: { replica: settings.replica } })
  const attributes = { [labels.replica]: settings.replica }
  const telemetry = await startTelemetry({ service: 'coordinator', version, log, attributes })
  const { runReplica } = await import('./run.ts')
  await runReplica(settings, { version, log, telemetry })
}
