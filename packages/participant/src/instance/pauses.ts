import { cutText, type Reason, reasonCodes } from '@verdict/protocol'
import type { Pause } from '@verdict/protocol/internal'

/**
 * The parts of an instance that can pause it. If several do, the reason of the first is reported.
 *
 * - `store`: the instance must not write at all.
 * - `application`, `server`: the instance still runs the transactions that its own process begins, because those belong
 *   to requests that it has already accepted.
 */
const sources = ['store', 'application', 'server'] as const

/**
 * The reasons for which an instance takes no new work. A paused instance opens no branch, runs no job and checks no
 * schedule. It finishes the branches that it has, and keeps reporting to the groups. It resumes once every source has
 * withdrawn its reason.
 */
export class Pauses {
  readonly #bySource = new Map<(typeof sources)[number], Pause | undefined>()
  readonly #onChange: () => void
  #current: Pause | undefined
  #isDatabaseLost = false

  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** Undefined while the instance takes new work. */
  get current(): Pause | undefined {
    return this.#current
  }

  /** The reason that also stops the transactions of the instance's own process. */
  get ofStore(): Pause | undefined {
    return this.#bySource.get('store')
  }

  /** Whether another instance should take the calls. */
  get prefersOthers(): boolean {
    return this.#current !== undefined || this.#isDatabaseLost
  }

  /** Sets the reason of one source, or withdraws it. */
  set(source: (typeof sources)[number], pause: Pause | undefined): void {
    this.#bySource.set(source, pause && { code: pause.code, message: cutText(pause.message) })
    const before = this.#current
    this.#current = sources.map((each) => this.#bySource.get(each)).find((each) => each !== undefined)
    if (this.#current?.message !== before?.message) this.#onChange()
  }

  /**
   * An instance whose database refuses branches leaves calls to the other instances. It is not paused, because some
   * calls may still work if no other instance does, such as those that only read.
   */
  setDatabaseLost(isLost: boolean): void {
    if (this.#isDatabaseLost === isLost) return
    this.#isDatabaseLost = isLost
    this.#onChange()
  }
}

/**
 * Returns the reason that callers of a paused instance receive. Its code is not `draining`, because callers would then
 * wait for another instance.
 */
export function pausedReason({ message }: Pause): Reason {
  return { code: reasonCodes.resourceRefused, message, retryable: true }
}

export function pausedByApplication(participant: string): Pause {
  const message = `This instance of ${participant} was paused by its application, with the option paused or with pause(). It takes calls again after resume().`
  return { code: 'paused', message }
}

export function serverNotListening(participant: string): Pause {
  const message = `The HTTP server of this instance of ${participant} does not listen yet, so the instance takes no calls. Call app.listen(). If the server does listen, pass the server itself as the option http.`
  return { code: 'not-listening', message }
}

export function shuttingDown(participant: string): Pause {
  return { code: 'closing', message: `This instance of ${participant} is shutting down, so it takes no calls.` }
}
