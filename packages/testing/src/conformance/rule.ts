import type { Resource } from '@verdict/participant'
import type { Capability } from './harness.ts'
import type { StoreFixture } from './store-fixture.ts'

/** One rule of the `Resource` contract, and the check that a resource follows it. */
export interface Rule {
  /** The title. Users of `rulesFor` may select or skip rules by it, so it must not change. */
  readonly sentence: string
  readonly needs?: Capability
  /** @param resource an instance that was started on an empty store. A rule that needs `unfit` starts it itself. */
  check<Session extends object>(fixture: StoreFixture<Session>, resource: Resource<Session>): Promise<void>
}
