import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import type { SdkPackages } from './sdk-packages.ts'

/** Where a process finds the OpenTelemetry SDK. */
export interface SdkSource {
  load(): Promise<SdkPackages>
  /** The message for an SDK that is not installed. */
  readonly missing: string
  /** Returns the message for an SDK of an unsupported version. */
  unsupported(error: Error): string
}

/** The packages of the SDK, with the tested versions. */
const versions = {
  '@opentelemetry/sdk-node': '0.303',
  '@opentelemetry/resources': '3.2',
  '@opentelemetry/instrumentation-runtime-node': '0.40',
}

/** The SDK among the application's packages. */
export const applicationSdk: SdkSource = {
  load: async () => (await import('./sdk-packages.ts')).installed,
  missing: `OpenTelemetry is not installed; running without telemetry. To install it, run: npm install ${Object.keys(versions).join(' ')}`,
  unsupported: ({ message }) =>
    `${message}. Or start the SDK yourself: Verdict uses any registered SDK. Until then it exports no telemetry`,
}

/**
 * The SDK in a separate folder, or the application's if that folder has none. `verdict dev` runs among the packages of
 * an application, which should not have to change them for it.
 */
export function sdkInFolder(folder: string): SdkSource {
  const packages = Object.entries(versions).map(([name, version]) => `${name}@${version}`)
  const command = `npm install --prefix "${resolve(folder)}" ${packages.join(' ')}`
  const advice = `so the coordinator exports no telemetry. Run this command, which does not change your application's packages, and start again:\n  ${command}`
  return {
    async load() {
      const isInstalled = Object.keys(versions).every((name) => existsSync(resolve(folder, 'node_modules', name)))
      if (!isInstalled) return await applicationSdk.load()
      const load = createRequire(resolve(folder, 'package.json'))
      return {
        diag: load('@opentelemetry/api').diag, // another version of the API could not set this SDK's logger
        resources: load('@opentelemetry/resources'),
        startNodeSdk: load('@opentelemetry/sdk-node').startNodeSdk,
        RuntimeNodeInstrumentation: load('@opentelemetry/instrumentation-runtime-node').RuntimeNodeInstrumentation,
      }
    },
    missing: `OpenTelemetry is not installed, ${advice}`,
    unsupported: () => `The installed OpenTelemetry SDK has an unsupported version, ${advice}`,
  }
}
