let isExplained = false

/**
 * Records that this process needs no warning about lost telemetry, because its log has the reason or because it never
 * exports any.
 */
export function skipTelemetryWarning(): void {
  isExplained = true
}

/** Warns that telemetry is not exported, at most once in a process. */
export function warnOfLostTelemetry(message: string): void {
  if (isExplained) return
  isExplained = true
  process.emitWarning(`${message} (See docs/reference/errors.md#verdict_telemetry_lost)`, {
    code: 'VERDICT_TELEMETRY_LOST',
  })
}
