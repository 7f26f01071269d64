import type { ParticipantEvent } from '@verdict/participant'
import type { TransactionId } from '@verdict/protocol'
import { InvariantError } from './invariant-error.ts'
import { readMessage } from './read-message.ts'
import { replayerName } from './replayer.ts'
import type { System } from './system.ts'

/**
 * The 2 s of `callerGoneMs`, less what a fast clock of the instance and the intervals of the cluster's observations can
 * take off.
 */
const longOutageMs = 1_600

/**
 * Checks that an instance gives a client up only if that client has crashed, or has had no connection to any server for
 * `callerGoneMs`, which looks the same. Pauses, partitions, lost messages and quicker reconnections are no reason (rule
 * R7).
 */
export class CallerChecker {
  /**
   * For each first call of a transaction, whether the process that sent it is still running, and has had no long outage
   * since.
   */
  readonly #callers = new Map<TransactionId, (() => boolean)[]>()

  constructor(system: System) {
    const { network, processes } = system.simulation
    network.observe((departing) => {
      const message = readMessage(departing)
      const process = processes.get(departing.from)
      if (message?.type !== 'call' || message.n !== 1 || process === undefined || process.name === replayerName) return
      // The client of a relay is closed when its instance stops, without a crash.
      if (system.banks.some(({ instances }) => instances.includes(process))) return
      const { incarnation } = process
      const sentAtMs = system.simulation.nowMs
      const isPresent = (): boolean =>
        process.running &&
        process.incarnation === incarnation &&
        (system.cluster?.outages.longestMs(process.name, sentAtMs) ?? 0) < longOutageMs
      this.#callers.set(message.id, [...(this.#callers.get(message.id) ?? []), isPresent])
    })
  }

  onEvent(instance: string, event: ParticipantEvent): void {
    if (event.kind !== 'refused' || !event.reason.message.includes('client was disconnected from NATS')) return
    if (this.#callers.get(event.id)?.every((isPresent) => isPresent()))
      throw new InvariantError(`${instance} has rolled back ${event.id} for a lost client, which is still running`)
  }
}
