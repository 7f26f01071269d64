import { encodePayload, type Payload } from './payload.ts'

// What owners and instances agree on, so that an HTTP request runs at most once (rule H11).

/** The operation of a question to all instances, which asks for offers to take HTTP requests. It is never run. */
export const offerOperation = '(offer)'

/**
 * How long an owner relies on an offer. It is long enough that a busy owner never waits for one. It is short because an
 * instance that hangs is chosen for this long, and one that stops has to stay connected for this long.
 */
export const offerMs = 500

/**
 * The arguments of a `call` that only asks about a first call. They are no HTTP request, so no release can give them to
 * a route.
 */
export const withoutArguments: Payload = encodePayload(undefined, 'Nothing')

export function isWithoutArguments(args: Payload): boolean {
  return args.length === withoutArguments.length && args.every((byte, index) => byte === withoutArguments[index])
}

/**
 * How long the other branches of a transaction may lag behind one that has opened, before they are sent their new rank.
 * Most reply sooner, and need no message.
 */
export const announceRankAfterMs = 25
