import type { OnApplicationBootstrap } from '@nestjs/common'
import type { Verdict } from '@verdict/client'
import type { Startup } from './startup.ts'

/** The client and the participant of an application, from its start to its end. */
export class Lifecycle implements OnApplicationBootstrap {
  readonly #verdict: Verdict
  readonly #startup: Startup | null

  /** @param startup null if the application has no participant */
  constructor(verdict: Verdict, startup: Startup | null) {
    this.#verdict = verdict
    this.#startup = startup
  }

  async onApplicationBootstrap(): Promise<void> {
    await this.#startup?.finish()
  }

  async end(): Promise<void> {
    try {
      await this.#verdict.close() // waits for its transactions, in which the participant may take part
    } finally {
      await this.#startup?.stop()
    }
  }
}
