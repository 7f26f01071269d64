import type { Bus } from '../bus.ts'
import type { Clock, Timer } from '../world.ts'
import { beaconMs, beaconSubject } from './core/beacon.ts'

const noPayload = new Uint8Array()

/** Publishes the beacons of one server while its replica leads. */
export class LeaderBeacon {
  readonly #bus: Pick<Bus, 'publish'>
  readonly #clock: Pick<Clock, 'after'>
  readonly #server: string
  #timer: Timer | undefined

  /** @param server the name of the NATS server to which the bus and the replica are connected */
  constructor(bus: Pick<Bus, 'publish'>, clock: Pick<Clock, 'after'>, server: string) {
    this.#bus = bus
    this.#clock = clock
    this.#server = server
  }

  /** Sets the term in which the replica leads, or undefined if it does not lead. */
  setTerm(term: number | undefined): void {
    this.#timer?.cancel()
    if (term === undefined) return
    this.#bus.publish(beaconSubject({ term, server: this.#server }), noPayload)
    this.#timer = this.#clock.after(beaconMs, () => this.setTerm(term))
  }
}
