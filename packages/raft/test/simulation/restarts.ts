import type { SeededRandom } from '@verdict/runtime/simulated'
import type { Group, Member } from './group.ts'

const tickMs = 20

/** Stops single replicas properly during any faults, as an update does, and starts them again. */
export class Restarts {
  /** Number of replicas that were stopped and started again. */
  readonly counts = new Map<'restart', number>()
  readonly #group: Group
  readonly #random: SeededRandom
  /** Replicas that are to stop, each with the run in which that was requested. */
  readonly #stopping = new Map<Member, number>()
  #stopped = false

  constructor(group: Group) {
    this.#group = group
    this.#random = group.simulation.random.fork('restarts')
  }

  start(): void {
    const { restarts } = this.#group.config
    this.#group.simulation.plan(tickMs, () => {
      if (this.#stopped) return
      const { running } = this.#group
      if (this.#random.chance((restarts * tickMs) / 1_000) && running.length > 0)
        this.#restart(this.#random.pick(running))
      this.start()
    })
  }

  stop(): void {
    this.#stopped = true
  }

  /** Whether each of them has stopped, or died before. */
  get idle(): boolean {
    return [...this.#stopping].every(
      ([{ process }, incarnation]) => process.incarnation !== incarnation || !process.running,
    )
  }

  #restart(member: Member): void {
    const { process, replica, store, incarnation, outdated, id } = member
    if (replica === undefined || outdated || process.paused || this.#stopping.get(member) === incarnation) return
    this.#stopping.set(member, incarnation)
    this.#group.simulation.note('restarts', `stops ${id}`)
    replica.stop().then(
      () => {
        if (process.incarnation !== incarnation || !process.running) return
        const { appliedIndex } = replica.state
        if (!member.outdated && store?.state.appliedIndex !== appliedIndex)
          this.#group.fail(
            new Error(`${id} has stopped, and its store lacks some of what was applied up to ${appliedIndex}`),
          )
        this.counts.set('restart', (this.counts.get('restart') ?? 0) + 1)
        process.crash()
        if (!member.retired) process.start()
      },
      (error: unknown) => this.#group.fail(error),
    )
  }
}
