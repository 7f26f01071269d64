import { createNoopMeter, type Meter, metrics as telemetry } from '@opentelemetry/api'
import { sharedValue } from '../copies.ts'
import { version } from '../version.ts'
import { warningCounts } from '../warning.ts'
import { labels, metrics } from './names.ts'

const observing = sharedValue('meters of warnings', () => new WeakSet<Meter>())

/**
 * Returns undefined for the meter of a process without an SDK, which records nothing even if an SDK is registered
 * later. A call such as `counter?.add(1, { … })` then does not build its attributes.
 */
export function ifRecording(meter: Meter): Meter | undefined {
  return meter === createNoopMeter() ? undefined : meter
}

/** Exports the counts of warnings. They belong to the process, so all its clients and instances share one meter. */
export function observeWarnings(): void {
  const meter = ifRecording(telemetry.getMeter('@verdict/protocol', version))
  if (meter === undefined || observing.has(meter)) return
  observing.add(meter)
  meter.createObservableCounter(metrics.warnings.name, metrics.warnings.options).addCallback((result) => {
    for (const [code, count] of warningCounts) result.observe(count, { [labels.warning]: code })
  })
}
