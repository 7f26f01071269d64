/**
 * A rejection outside any transaction may have stopped a late listener of a service, or the `main` function of a
 * script. Only the end of the process shows which: a service is stopped by a signal, and a script ends by itself.
 */
import { sharedValue } from '@verdict/protocol/internal'

const stopSignals: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGBREAK']

const state = sharedValue('exit code', () => ({ hasFailed: false, isSignalled: false }))

/** Records an event of the process if it is a signal to stop. The exit code then stays as it is. */
export function noteStopSignal(event: string | symbol): void {
  state.isSignalled ||= stopSignals.some((signal) => signal === event)
}

/** Replaces the exit code 0 with 1, unless the process is stopped by a signal. */
export function failAtExit(): void {
  if (state.hasFailed) return
  state.hasFailed = true
  for (const signal of stopSignals) if (process.listenerCount(signal) > 0) observeSignal(signal)
  process.on('exit', () => {
    if (state.isSignalled || Number(process.exitCode ?? 0) !== 0) return
    process.exitCode = 1
    process.stderr.write(
      'Verdict sets the exit code to 1, because code outside any transaction has stopped with an error that it did not catch. See the warning VERDICT_LEFTOVER_STOPPED.\n',
    )
  })
}

/**
 * Node binds `process.emit` when a signal gets its first listener, so a later wrapper does not see that signal. This
 * listener is removed before the others run, because many count the listeners. It never stays as the only one, because
 * the signal would then no longer end the process.
 */
function observeSignal(signal: NodeJS.Signals): void {
  const note = (): void => noteStopSignal(signal)
  process.prependOnceListener(signal, note)
  process.on('removeListener', (event) => {
    if (event === signal && process.listenerCount(signal) === 1) process.off(signal, note)
  })
}
