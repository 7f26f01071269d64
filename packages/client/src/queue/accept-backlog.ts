/**
 * Node accepts one connection in each turn of its event loop. Under overload the turns are long, so new connections
 * wait in the kernel, and their clients have left by the time that a route runs. This module holds transactions back
 * while connections are being accepted. The turns become short, and the requests wait in the queue instead, which can
 * serve the newest first.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { timers } from '@verdict/runtime'

/** How long the module stays active after the last sign of overload. */
const activeMs = 10_000

/** This many consecutive turns with a new connection indicate that more connections are waiting. */
const backlogTurns = 2

/** While connections keep arriving, one transaction continues after this many of them. */
const turnsPerTransaction = 16

const channel = 'net.server.socket'
const held: (() => void)[] = []
let expiry: NodeJS.Timeout | undefined
let hasAccepted = false
let acceptingTurns = 0

/** Reports that a transaction was refused, or that its HTTP client has left. */
export function watchAcceptBacklog(): void {
  if (expiry === undefined) subscribe(channel, onConnection)
  expiry = expiry?.refresh() ?? timers.setTimeout(stopWatching, activeMs).unref()
}

/** Resolves when a transaction may continue. Returns undefined if it need not wait. */
export function afterAcceptBacklog(): Promise<void> | undefined {
  if (acceptingTurns < backlogTurns) return undefined
  return new Promise((resolve) => held.push(resolve))
}

function stopWatching(): void {
  unsubscribe(channel, onConnection)
  expiry = undefined
}

function onConnection(): void {
  if (!hasAccepted && acceptingTurns === 0) timers.setImmediate(endTurn)
  hasAccepted = true
}

function endTurn(): void {
  acceptingTurns = hasAccepted ? acceptingTurns + 1 : 0
  hasAccepted = false
  if (acceptingTurns === 0) for (const resume of held.splice(0)) resume()
  else {
    if (acceptingTurns % turnsPerTransaction === 0) held.shift()?.()
    timers.setImmediate(endTurn)
  }
}
