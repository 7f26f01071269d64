import { reasonCodes } from '@verdict/protocol'
import type { Clock, Timer } from '@verdict/runtime'
import { type Resource, ResourceRefusal } from '../contract/resource.ts'

/**
 * How often an instance that has lost its database tries to open a branch. It is also the time limit of that branch.
 */
const probeMs = 1_000

/** Whether an error of `Resource.open` means that the database is lost. A full instance or server is only busy. */
export function isDatabaseLoss(error: unknown): boolean {
  return !(error instanceof ResourceRefusal) || error.reason.code === reasonCodes.resourceRefused
}

/**
 * Tracks whether an instance can open branches. An instance that cannot receives no calls, so it must probe the
 * database to notice the recovery.
 */
export class DatabaseCheck {
  readonly #resource: Pick<Resource<object>, 'open' | 'floors'>
  readonly #clock: Clock
  readonly #onResult: (isLost: boolean) => void
  #timer: Timer | undefined
  #isProbing = false
  #isStopped = false

  constructor(resource: Pick<Resource<object>, 'open' | 'floors'>, clock: Clock, onResult: (isLost: boolean) => void) {
    this.#resource = resource
    this.#clock = clock
    this.#onResult = onResult
  }

  /** Records the result of an attempt to open a branch. If the database is lost, schedules a probe. */
  note(isLost: boolean): void {
    if (this.#isStopped) return
    this.#onResult(isLost)
    if (!isLost) return
    this.#timer ??= this.#clock.after(probeMs, () => {
      this.#timer = undefined
      void this.probe()
    })
  }

  /** Tries the database now. Never rejects. */
  async probe(): Promise<void> {
    if (this.#isProbing || this.#isStopped) return
    this.#isProbing = true
    try {
      await this.#resource.floors() // opening alone may send nothing to the server
      const branch = await this.#resource.open({ lockTimeoutMs: probeMs, readOnly: true, budgetMs: probeMs })
      await branch.rollback()
      this.note(false)
    } catch (error) {
      this.note(isDatabaseLoss(error))
    } finally {
      this.#isProbing = false
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }
}
