import type { Message } from '@verdict/protocol'
import type { Simulation } from '@verdict/runtime/simulated'
import { readMessage } from './read-message.ts'
import { replayerName } from './replayer.ts'

/** Rounding errors of virtual time. */
const toleranceMs = 1e-6

/**
 * Compares the clock readings in votes and acknowledgements with what happened: the time between the request that they
 * name and the reply. Pictures of transactions rest on that. Clocks of the history must run at the right rate.
 */
export class ClockChecker {
  /** Replies that were compared. */
  checked = 0
  /** Replies whose readings contradict what happened. */
  readonly wrong: string[] = []
  /** When each request arrived, once for each copy. */
  readonly #arrivals = new Map<string, number[]>()

  constructor(simulation: Simulation) {
    const { network } = simulation
    network.observeArrivals((arriving) => {
      const message = readMessage(arriving)
      if (message?.type !== 'prepare' && message?.type !== 'seal' && message?.type !== 'outcome') return
      const key = nameOf(arriving.to, message, message.type === 'seal' ? 0 : message.sentMs)
      this.#arrivals.set(key, [...(this.#arrivals.get(key) ?? []), simulation.nowMs])
    })
    network.observe((departing) => {
      const message = readMessage(departing)
      if ((message?.type !== 'vote' && message?.type !== 'ack') || departing.from === replayerName) return
      const [requestMs, arrivedMs = 0, sentMs = 0] = message.times ?? []
      if (requestMs === undefined) return
      this.checked += 1
      const key = nameOf(departing.from, message, requestMs)
      const took = (this.#arrivals.get(key) ?? []).map((atMs) => simulation.nowMs - atMs)
      if (!took.some((ms) => Math.abs(ms - (sentMs - arrivedMs)) < toleranceMs))
        this.wrong.push(`${key}: ${sentMs - arrivedMs} ms, expected one of ${took.join()}`)
    })
  }
}

/** Names a request at its receiver, and the reply to it. */
function nameOf(receiver: string, message: Message & { readonly id: string }, requestMs: number | undefined): string {
  const isVoting = message.type !== 'outcome' && message.type !== 'ack'
  return `${receiver} ${message.id} ${isVoting ? 'prepare' : 'outcome'} ${requestMs}`
}
