// All imports that cost start time are here. This file is only imported when telemetry is on.
import { diag } from '@opentelemetry/api'
import { RuntimeNodeInstrumentation } from '@opentelemetry/instrumentation-runtime-node'
import * as resources from '@opentelemetry/resources'
import { startNodeSdk } from '@opentelemetry/sdk-node'

/** What Verdict uses of OpenTelemetry's optional packages. */
export interface SdkPackages {
  readonly diag: typeof diag
  readonly resources: typeof resources
  readonly startNodeSdk: typeof startNodeSdk
  readonly RuntimeNodeInstrumentation: typeof RuntimeNodeInstrumentation
}

/** The packages that the application has installed. */
export const installed: SdkPackages = { diag, resources, startNodeSdk, RuntimeNodeInstrumentation }
