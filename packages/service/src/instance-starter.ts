import type { Resource, ServeOptions, Serving } from '@verdict/participant'
import { describeError } from '@verdict/protocol'
import { NatsConnectionError, timers } from '@verdict/runtime'
import { inRootContext, isMisconfigured } from '@verdict/runtime/internal'

/** The pause between two attempts while NATS is unreachable is between this and twice this. */
const reconnectMs = 250

/** The pause after any other failure, since each attempt then opens connections to the database. */
const retryMs = 5_000

/** A participant, as far as a service uses it. */
export interface Servable {
  readonly resource?: Resource<object>
  serve(options: ServeOptions): Promise<Pick<Serving, 'pause' | 'resume' | 'stop'>>
}

type Started = Awaited<ReturnType<Servable['serve']>>

/** Whether an error means only that no NATS server answers. */
export function isOutage(error: unknown): error is NatsConnectionError {
  return error instanceof NatsConnectionError && !isMisconfigured(error)
}

/** What happens to a start in the background. */
export interface StartListener {
  started(serving: Started): void
  /** Called once for each different error other than an outage. It can no longer fail the start of the process. */
  failed(error: unknown): void
}

/** Starts the instance of a service in the background, and tries until that succeeds. */
export class InstanceStarter {
  readonly #serve: () => Promise<Started>
  readonly #listener: StartListener
  #timer: ReturnType<typeof timers.setTimeout> | undefined
  #isCancelled = false
  /** Why the instance is not running yet. Undefined once it is. */
  problem: string | undefined = 'The instance of this service has not started yet.'

  constructor(serve: () => Promise<Started>, listener: StartListener) {
    this.#serve = serve
    this.#listener = listener
    void inRootContext(() => this.#attempt())
  }

  async #attempt(): Promise<void> {
    try {
      const serving = await this.#serve()
      if (this.#isCancelled) return await serving.stop()
      this.problem = undefined
      this.#listener.started(serving)
    } catch (error) {
      if (this.#isCancelled) return
      const problem = describeError(error)
      if (!isOutage(error) && problem !== this.problem) this.#listener.failed(error)
      this.problem = problem
      const pauseMs = isOutage(error) ? reconnectMs * (1 + Math.random()) : retryMs
      this.#timer = timers.setTimeout(() => void this.#attempt(), pauseMs)
    }
  }

  /** Makes no further attempt. An instance that is starting stops once it has started. */
  cancel(): void {
    this.#isCancelled = true
    timers.clearTimeout(this.#timer)
  }
}
