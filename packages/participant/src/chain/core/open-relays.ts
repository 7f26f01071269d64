import type { RelayRequest } from '@verdict/protocol/internal'

// The relays of one running call that have no result yet, in the order of their numbers. They have no timer: each repetition of the call repeats them (rule C3).

/** A call that an operation makes to another participant. */
export type OpenRelay = Omit<RelayRequest, 'kind' | 'confirmed'>

/** How many relays, counted from the oldest open one, are sent. This bounds the messages of one repetition, and the results that the owner stores. */
const relayWindow = 32

/** How many bytes of arguments are sent at a time. Each repetition sends them again, ahead of the owner's other replies. The largest relay fits. */
const relayWindowBytes = 1024 * 1024

/** Returns the messages for the open relays that may be sent now, from the number `from` on. */
export function relaysToSend(open: readonly OpenRelay[], from = 1): RelayRequest[] {
  const confirmed = (open[0]?.k ?? 1) - 1
  let bytes = 0
  return open
    .filter(({ k, args }) => {
      bytes += args.length
      return k >= from && k <= confirmed + relayWindow && bytes <= relayWindowBytes
    })
    .map((relay) => ({ kind: 'relay', confirmed, ...relay }))
}

/** Removes a relay that has its result. Returns the messages that have waited for that, or undefined if the relay was not open. */
export function closeRelay(open: OpenRelay[], k: number): RelayRequest[] | undefined {
  const at = open.findIndex((relay) => relay.k === k)
  if (at < 0) return undefined
  const firstUnsent = (relaysToSend(open).at(-1)?.k ?? k) + 1
  open.splice(at, 1)
  return relaysToSend(open, firstUnsent)
}
