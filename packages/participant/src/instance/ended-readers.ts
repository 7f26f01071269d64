import type { Token } from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import type { BranchRunner } from './branch-runner.ts'
import type { InstanceContext } from './instance-context.ts'

/**
 * Tracks branches that ended before their transaction because they only read, and whose owner will send the outcome.
 * Code that their operations left running waits for that outcome. The owner sends it only once, because the commit
 * protocol does not depend on it. If it does not arrive in time, the branch counts as `detached`.
 */
export class EndedReaders {
  readonly #context: Pick<InstanceContext, 'world' | 'settings' | 'changed'>
  readonly #waiting = new Map<Token, { readonly runner: BranchRunner; readonly timer: Timer }>()

  constructor(context: Pick<InstanceContext, 'world' | 'settings' | 'changed'>) {
    this.#context = context
  }

  /** Whether no query or callback waits for the outcome of such a branch. */
  get isIdle(): boolean {
    return [...this.#waiting.values()].every(({ runner }) => !runner.awaitsCommit)
  }

  add(runner: BranchRunner): void {
    const { world, settings, changed } = this.#context
    if (!runner.wantsOutcome || this.#waiting.size >= settings.maxNotes) {
      runner.unit.end('detached')
      return
    }
    const { token } = runner.branch
    const timer = world.clock.after(runner.leftUntilMs - world.clock.nowMs(), () => runner.unit.end('detached'))
    this.#waiting.set(token, { runner, timer })
    void runner.unit.ended().then(() => {
      timer.cancel()
      this.#waiting.delete(token)
      changed()
    })
  }

  find(token: Token): BranchRunner | undefined {
    return this.#waiting.get(token)?.runner
  }

  stop(): void {
    for (const { runner } of this.#waiting.values()) runner.unit.end('detached')
  }
}
