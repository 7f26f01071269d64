import type { World } from '@verdict/runtime'
import type { Resource } from '../contract/resource.ts'
import type { StoreIdentity } from '../core/row.ts'

/** A check is abandoned after this time, so that one hanging connection does not block all later checks. */
const giveUpMs = 15_000

/**
 * Detects that the configured address now leads to a different store. Open connections cannot show this, because they
 * stay connected to the old store.
 */
export class AddressCheck {
  readonly #resource: Pick<Resource<object>, 'identify'>
  readonly #store: StoreIdentity
  readonly #clock: World['clock']
  #running: { readonly sinceMs: number } | undefined
  /** What the address reached at the last successful check, if that was not the instance's store. */
  other: 'another-store' | 'no-tables' | undefined
  /** Whether the last check could not reach the address. */
  hasFailed = false
  /** The last server on which the instance's store has accepted writes. */
  primary: string | undefined

  constructor(resource: Pick<Resource<object>, 'identify'>, store: StoreIdentity, clock: World['clock']) {
    this.#resource = resource
    this.#store = store
    this.#clock = clock
    this.primary = store.server
  }

  /** Runs one check. If the address is unreachable, `other` keeps its previous value. Never rejects. */
  async run(): Promise<void> {
    const { lineage } = this.#store
    const sinceMs = this.#clock.nowMs()
    if (this.#resource.identify === undefined || lineage === undefined) return
    if (this.#running !== undefined && sinceMs - this.#running.sinceMs < giveUpMs) return
    const check = { sinceMs }
    this.#running = check
    try {
      const reached = await this.#resource.identify()
      if (this.#running !== check) return
      this.hasFailed = false
      if (reached?.lineage === lineage && !reached.isReadOnly) this.primary = reached.server ?? this.primary
      if (reached === undefined) this.other = 'no-tables'
      else this.other = reached.lineage === lineage ? undefined : 'another-store'
    } catch {
      this.hasFailed = true // the health check reports the error
    } finally {
      if (this.#running === check) this.#running = undefined
    }
  }
}
