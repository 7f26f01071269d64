// No declaration in this file may refer to the SDK, because a project must compile without those optional packages.
import type { TelemetryOptions } from './environment.ts'
import { applicationSdk } from './sdk-source.ts'
import { startTelemetryFrom } from './start-from.ts'
import type { Telemetry } from './telemetry.ts'

/**
 * Starts OpenTelemetry as configured by the `OTEL_*` environment variables: docs/reference/telemetry.md. If they enable
 * nothing, the SDK is not loaded. If a variable is invalid, the problem is logged and the service runs without
 * telemetry.
 *
 * Call it before anything else, because instruments that are created before the SDK starts never record anything.
 * Static imports are hoisted, so `main.ts` should import only this package and its configuration, await this function,
 * and then import the service dynamically:
 *
 * ```ts
 * const telemetry = await startTelemetry({ service: 'payments', version, log })
 * const { serve } = await import('./serve.ts')
 * ```
 *
 * Importing a module with a side effect first does not work, because a module that awaits (the SDK is loaded on demand)
 * does not delay its sibling imports. You can use `node --import` to register driver instrumentations earlier. They
 * find the SDK once it has started.
 */
export async function startTelemetry(options: TelemetryOptions): Promise<Telemetry> {
  return await startTelemetryFrom(applicationSdk, options)
}
