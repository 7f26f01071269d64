import { groupOf, parseId, type TransactionId } from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import type { GroupAnswer } from '../core/outcome-action.ts'
import type { InstanceContext } from './instance-context.ts'

/** The commits that an instance remembers. They take about 2 MB, and as many reads after each change of the server. */
const maxCommits = 10_000

/** The pause before a search, in which the last commits on the old server end, and after a failed read. */
const pauseMs = 1_000

type Commit = readonly [TransactionId, GroupAnswer]

/**
 * Finds the acknowledged commits that a store has lost, as in a failover to an asynchronous standby (rule R16). The
 * group does not send a settled outcome again, so nothing else would notice.
 */
export class RecentCommits {
  readonly #context: InstanceContext
  readonly #onLost: (...commit: Commit) => void
  /** The oldest first. Up to twice the limit, so that old ones are dropped in bulk. */
  #commits: Commit[] = []
  /** The commits that the search has yet to read. */
  #unread: Commit[] = []
  #timer: Timer | undefined

  constructor(context: InstanceContext, onLost: (...commit: Commit) => void) {
    this.#context = context
    this.#onLost = onLost
  }

  note(id: TransactionId, answer: GroupAnswer): void {
    if (this.#context.facts.store?.server === undefined) return
    if (this.#commits.push([id, answer]) >= 2 * maxCommits) this.#commits = this.#commits.slice(-maxCommits)
  }

  /** Looks the commits up, one at a time and the newest first. It replaces a running search. */
  search(): void {
    this.stop()
    this.#timer = this.#context.world.clock.after(pauseMs, () => {
      this.#unread = this.#commits.slice(-maxCommits)
      void this.#read(this.#unread)
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#unread = []
  }

  async #read(unread: Commit[]): Promise<void> {
    for (let commit = unread.at(-1); commit !== undefined; commit = unread.at(-1)) {
      const isLost = await this.#isLost(commit[0]).catch(() => undefined) // the health check reports the error
      if (unread !== this.#unread) return
      if (isLost === undefined) {
        this.#timer = this.#context.world.clock.after(pauseMs, () => void this.#read(unread))
        return
      }
      unread.pop()
      if (!isLost) continue
      this.#commits = this.#commits.filter((other) => other !== commit)
      this.#onLost(...commit)
    }
  }

  async #isLost(id: TransactionId): Promise<boolean> {
    const { resource } = this.#context
    const { state } = await resource.look(id)
    if (state !== 'nothing') return state !== 'committed'
    // Any instance may have deleted the row, but only after it has raised the floor (rule R12).
    return parseId(id).epoch > ((await resource.floors()).get(groupOf(id)) ?? 0)
  }
}
