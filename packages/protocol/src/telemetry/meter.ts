import { createNoopMeter, type Meter } from '@opentelemetry/api'

/**
 * Returns undefined for the meter of a process without an SDK, which records nothing even if an SDK is registered
 * later. A call such as `counter?.add(1, { … })` then does not build its attributes.
 */
export function ifRecording(meter: Meter): Meter | undefined {
  return meter === createNoopMeter() ? undefined : meter
}
