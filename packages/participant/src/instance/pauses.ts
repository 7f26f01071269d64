import { cutText, type Reason, reasonCodes } from '@verdict/protocol'
import type { Pause } from '@verdict/protocol/internal'

/** The parts of an instance that can pause it. If several do, the reason of the first is reported. */
const sources = ['store'] as const

type PauseSource = (typeof sources)[number]

/**
 * The reasons for which an instance takes no new work. A paused instance opens no branch, runs no job and checks no schedule. It finishes the branches that it
 * has, and keeps reporting to the groups. It resumes once every source has withdrawn its reason.
 */
export class Pauses {
  readonly #bySource = new Map<PauseSource, Pause | undefined>()
  readonly #onChange: () => void
  #current: Pause | undefined

  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** Undefined while the instance takes new work. */
  get current(): Pause | undefined {
    return this.#current
  }

  /** Sets the reason of one source, or withdraws it. */
  set(source: PauseSource, pause: Pause | undefined): void {
    this.#bySource.set(source, pause && { code: pause.code, message: cutText(pause.message) })
    const before = this.#current
    this.#current = sources.map((each) => this.#bySource.get(each)).find((each) => each !== undefined)
    if (this.#current?.message !== before?.message) this.#onChange()
  }
}

/** What a caller of a paused instance gets. The code is not `draining`, because callers would then wait for another instance. */
export function pausedReason({ message }: Pause): Reason {
  return { code: reasonCodes.resourceRefused, message, retryable: true }
}
