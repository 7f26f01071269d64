/** What `startTelemetry` resolves to. */
export interface Telemetry {
  /**
   * Exports the remaining telemetry within two seconds, and never rejects. You need it only if your program calls
   * `process.exit`: docs/reference/telemetry.md#starting-telemetry-in-a-service.
   */
  stop(): Promise<void>
}
