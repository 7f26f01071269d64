/** The package runtime, which imports no other, sets the same key on its connections to NATS. */
export const knownSocket: symbol = Symbol.for('verdict.known-socket')

/** Hides a socket from the checks for escapes, because it is Verdict's own or another guard watches its client. */
export function markKnownSocket(socket: unknown): void {
  Reflect.set(Object(socket), knownSocket, true)
}
