/** For how long a service blocks its event loop on SIGUSR2. */
export const blockMs = 3_000

export function blockOnSignal(): void {
  process.on('SIGUSR2', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs))
}
