import { CommandError } from '@verdict/admin'
import { version } from '@verdict/protocol/internal'
import { labels } from '@verdict/protocol/telemetry'
import { createLog, startTelemetry } from '@verdict/telemetry'
import { type Configuration, type ConfigurationOptions, readConfiguration } from './configuration.ts'
import type { ReplicaContext } from './running-replica.ts'

/** Error codes that only another configuration or manifest can fix. */
const unusable: readonly unknown[] = ['bad-configuration', 'bad-manifest', 'bad-nats-options']

/** Runs a replica in this process. Options of the command line come before variables. */
export async function start(options: ConfigurationOptions = {}): Promise<void> {
  // Telemetry starts before the module of the replica is imported.
  const run = async (...given: Parameters<Run>): Promise<void> => await (await import('./run.ts')).runReplica(...given)
  await startProcess(() => readConfiguration(process.env, options), run)
}

type Run = (settings: Configuration, context: ReplicaContext) => Promise<void>

/** Starts the log and the telemetry of a replica or a server, and runs it. An error ends the process. */
export async function startProcess(configure: () => Configuration, run: Run): Promise<void> {
  try {
    const settings = configure()
    const log = createLog({ name: 'coordinator', level: settings.logLevel, base: { replica: settings.replica } })
    const attributes = { [labels.replica]: settings.replica }
    const telemetry = await startTelemetry({ service: 'coordinator', version, log, attributes })
    await run(settings, { version, log, telemetry })
  } catch (error) {
    fail(error)
  }
}

function fail(error: unknown): void {
  // A configuration error is printed as a plain message, and an unexpected error with its stack.
  const isExpected = error instanceof CommandError || (error instanceof Error && 'code' in error)
  process.stderr.write(`${isExpected ? error.message : String(error instanceof Error ? error.stack : error)}\n`)
  if (error instanceof CommandError) process.exit(error.exitCode)
  process.exit(codesOf(error).some((code) => unusable.includes(code)) ? 2 : 1)
}

/** Returns the codes of an error and its causes. */
function codesOf(error: unknown): readonly unknown[] {
  return error instanceof Error ? ['code' in error && error.code, ...codesOf(error.cause)] : []
}
