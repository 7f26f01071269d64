import {
  type CallKey,
  type EndCall,
  encodePacket,
  encodePayload,
  groupOf,
  type InboxToken,
  makeToken,
  namespace,
  ownerName,
  type Payload,
  participantName,
  subjects,
} from '@verdict/protocol'
import { severalCalls, transactionOfCall } from '@verdict/protocol/internal'
import type { SimulatedProcess, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import type { Bank } from './bank.ts'

/** Mean pause between two commands. */
const pauseMs = 300
const under = subjects(namespace())
const me = ownerName('ops')
const signed = { by: 'dora', because: 'it looked wrong' } as const

/**
 * Stops deferred calls at random moments, and ends those that have failed, or has them tried again (rule R34). Once
 * faults have stopped, it only does the latter, until none has failed.
 */
export class CallOperator {
  readonly process: SimulatedProcess
  /** The inputs of the calls for which it has requested a discard, because discarding deletes them from the rows. */
  readonly inputs: Map<CallKey, Payload> = new Map()
  readonly #banks: readonly Bank[]
  readonly #isCalm: () => boolean

  constructor(simulation: Simulation, banks: readonly Bank[], isCalm: () => boolean) {
    this.#banks = banks
    this.#isCalm = isCalm
    this.process = simulation.process('call-operator', (world) => this.#main(world))
  }

  async #main(world: SimulatedWorld): Promise<void> {
    const { clock, random } = world
    for (;;) {
      await new Promise<void>((resolve) => clock.after(random.between(0, 2 * pauseMs), resolve))
      const calls = this.#banks.flatMap(({ name, database }) =>
        database.deferredCalls().map(({ key, state, input }) => ({ name, key, state, input })),
      )
      const open = calls.filter(({ state }) => state === 'failed' || (state === 'waiting' && !this.#isCalm()))
      if (open.length === 0) continue
      const { name, key, state, input } = random.pick(open)
      // A call without an undo stays as it is, so the others get their turn.
      const ends = ['undone', 'undone', 'undone', 'discarded', undefined] as const
      const how = state === 'waiting' ? 'stopped' : random.pick(ends)
      if (how === 'discarded') this.inputs.set(key, input)
      // What became of it is in the row: the next round goes on from there.
      const request = encodePayload({ retry: [key] }, 'A request')
      this.#send(world, name, key, how === undefined ? { key: severalCalls, request } : { end: { how, ...signed } })
    }
  }

  #send(
    { bus, random }: SimulatedWorld,
    name: string,
    key: CallKey,
    order: Partial<Pick<EndCall, 'key' | 'request' | 'end'>>,
  ): void {
    const message = { type: 'endCall', participant: participantName(name), key, ...order } as const
    const replyTo = under.inbox(me, makeToken<InboxToken>(random.bytes(12)))
    bus.publish(under.operate(groupOf(transactionOfCall(key)), me), encodePacket({ request: 1, message }), { replyTo })
  }
}
