import type { ParticipantEvent } from '@verdict/participant'
import type { TransactionId } from '@verdict/protocol'
import { InvariantError } from './invariant-error.ts'
import { readMessage } from './read-message.ts'
import { replayerName } from './replayer.ts'
import type { System } from './system.ts'

/** Checks that an instance gives a client up only if that client has crashed. Pauses, partitions, lost messages and reconnections are no reason (rule R7). */
export class CallerChecker {
  /** For each first call of a transaction, whether the process that sent it is still running. */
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
      const isRunning = (): boolean => process.running && process.incarnation === incarnation
      this.#callers.set(message.id, [...(this.#callers.get(message.id) ?? []), isRunning])
    })
  }

  onEvent(instance: string, event: ParticipantEvent): void {
    if (event.kind !== 'refused' || !event.reason.message.includes('client was disconnected from NATS')) return
    if (this.#callers.get(event.id)?.every((isRunning) => isRunning()))
      throw new InvariantError(`${instance} has rolled back ${event.id} for a lost client, which is still running`)
  }
}
