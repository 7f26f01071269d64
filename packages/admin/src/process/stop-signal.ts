/** Signals within this time count as one: `npm` forwards a signal that the terminal has sent to all processes. */
const sameSignalMs = 250

/** Calls `stop` for the first signal to end the process. A second signal exits at once. */
export function onStopSignal(signals: readonly NodeJS.Signals[], stop: (signal: NodeJS.Signals) => void): void {
  let firstAtMs: number | undefined
  for (const signal of signals) {
    process.on(signal, () => {
      if (firstAtMs !== undefined) {
        if (performance.now() - firstAtMs > sameSignalMs) process.exit(1)
        return
      }
      firstAtMs = performance.now()
      stop(signal)
    })
  }
}
