import {
  badValues,
  isConfigured,
  isDisabled,
  normalisedEnv,
  type TelemetryOptions,
  unknownNames,
} from './environment.ts'
import type { Log } from './log.ts'
import { skipTelemetryWarning } from './lost-telemetry.ts'
import { prepareMetricsHost } from './metrics-host.ts'
import { startSdk } from './sdk.ts'
import type { SdkSource } from './sdk-source.ts'
import type { Telemetry } from './telemetry.ts'

/** Longest delay of a service's stop by the last export, also with a collector that hangs. */
const maxStopMs = 2_000

const off: Telemetry = { stop: async () => {} }

/** Does what `startTelemetry` does, with the SDK of the given source. */
export async function startTelemetryFrom(source: SdkSource, options: TelemetryOptions): Promise<Telemetry> {
  const { env } = process
  if (isDisabled(env)) return off
  const bad = badValues(env)
  for (const { variable, found, expected } of bad)
    options.log.warn(
      { variable, found, expected },
      `${variable}=${found}: expected ${expected}; running without telemetry`,
    )
  if (bad.length > 0) skipTelemetryWarning()
  if (bad.length > 0 || !isConfigured(env)) return off
  for (const { variable, found, expected } of unknownNames(env))
    options.log.warn(
      { variable, found, expected },
      `${variable} names ${found}, which is ignored: expected ${expected}`,
    )
  Object.assign(env, normalisedEnv(env)) // where the SDK reads them
  const forwardMetrics = prepareMetricsHost(env, options.log)
  try {
    const sdk = startSdk(await source.load(), env, options)
    if (sdk !== undefined) {
      const stopping = new AbortController()
      forwardMetrics(stopping.signal)
      let stopped: Promise<boolean> | undefined
      const stop = (): Promise<boolean> => {
        stopping.abort()
        stopped ??= stopWithin(maxStopMs, sdk.shutdown(), options.log)
        return stopped
      }
      // A script has ended, or a service has closed everything. A hanging export would keep the process alive.
      process.once('beforeExit', () => void stop().then((isInTime) => isInTime || process.exit()))
      return { stop: async () => void (await stop()) }
    }
    options.log.warn('OpenTelemetry could not be set up (stderr says why); running without telemetry')
  } catch (err) {
    if (hasCode(err, /^(ERR_)?MODULE_NOT_FOUND$/)) options.log.warn(source.missing)
    else if (hasCode(err, /^VERDICT_UNSUPPORTED_VERSION$/)) options.log.warn(source.unsupported(err))
    else options.log.warn({ err }, 'OpenTelemetry could not be loaded; running without telemetry')
  }
  skipTelemetryWarning()
  return off
}

function hasCode(error: unknown, code: RegExp): error is Error {
  return error instanceof Error && 'code' in error && code.test(String(error.code))
}

/** Returns whether the SDK has shut down in time, with or without an export. */
async function stopWithin(boundMs: number, shutdown: Promise<void>, log: Log): Promise<boolean> {
  const { promise: bound, resolve } = Promise.withResolvers<false>()
  const timer = setTimeout(() => {
    log.warn({ boundMs }, 'the last telemetry was not exported in time, and is lost')
    resolve(false)
  }, boundMs)
  const done = shutdown.then(
    () => true,
    (err: unknown) => {
      log.warn({ err }, 'the last telemetry could not be exported')
      return true
    },
  )
  const isInTime = await Promise.race([done, bound])
  clearTimeout(timer)
  return isInTime
}
