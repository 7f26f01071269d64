import { connect } from '@verdict/client'
import type { SeededRandom, SimulatedProcess, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import type { Bank, BankContract } from './bank.ts'
import { faultyOperations, healthyOperation, removedOperation } from './faulty-operations.ts'

/** The mean pause between two transactions. */
const pauseMs = 400

/**
 * How long the operations stay faulty after all other faults have stopped. The bound on the start of a job is checked
 * only then.
 */
const outageMs = 12_000

/** The sizes of a backlog. The largest is more than one poll counts. */
const backlogs = [1, 1, 1, 5, 5, 20, 20, 120] as const

/**
 * Every history defers this many hanging jobs when the other faults stop. They could occupy all workers of three
 * instances.
 */
const hangingBacklog = 40

/** The number of faulty jobs after which a history gets no further backlog, because each job costs time. */
const maxFaultyJobs = 60

/** Defers backlogs of jobs that hang, fail or have no handler, and between them single jobs of a healthy operation. */
export class JobClient {
  readonly process: SimulatedProcess
  /** Set when the outage is over, and the client defers no more jobs. */
  isDone = false
  readonly #banks: readonly Bank[]
  readonly #faultyShare: number
  /** The jobs that may still be deferred, separately for the time with other faults and the time after it. */
  #left = maxFaultyJobs
  #needsHanging = false

  /** @param faultyShare the share of transactions that defer a backlog */
  constructor(simulation: Simulation, banks: readonly Bank[], faultyShare: number) {
    this.#banks = banks
    this.#faultyShare = faultyShare
    this.process = simulation.process('job-client', (world) => this.#main(world))
  }

  /** Starts a backlog of hanging jobs, and ends the outage of the faulty operations after `outageMs`. */
  onCalm(simulation: Simulation): void {
    this.#left = maxFaultyJobs
    this.#needsHanging = true
    simulation.plan(outageMs, () => {
      this.isDone = true
      for (const { outage } of this.#banks) outage.isOver = true
    })
  }

  async #main(world: SimulatedWorld): Promise<void> {
    const { clock, random } = world
    const verdict = await connect({ world, owner: 'jobs', group: 'main' })
    // All jobs go to one bank, so that the healthy ones compete with the backlogs.
    const names = this.#banks.map(({ name }) => name)
    const [to = '', ...others] = names
    while (!this.isDone) {
      const { operation, count } = this.#draw(random)
      // A bank checks the name and the input of its own jobs when they are deferred, but not those of relayed jobs.
      const storingBank = random.pick(operation === removedOperation || operation === 'rejectInput' ? others : names)
      const isCommitted = await verdict
        .transaction((tx) => tx.on<BankContract>(storingBank).enqueue({ to, operation, count }), { budgetMs: 300 })
        .then(
          () => true,
          () => false,
        )
      if (isCommitted && count === hangingBacklog) this.#needsHanging = false
      await new Promise<void>((resolve) => clock.after(random.between(0, 2 * pauseMs), resolve))
    }
  }

  #draw(random: SeededRandom): { readonly operation: string; readonly count: number } {
    if (this.#needsHanging) return { operation: 'hang', count: hangingBacklog }
    if (this.#left <= 0 || !random.chance(this.#faultyShare)) return { operation: healthyOperation, count: 1 }
    const count = random.pick(backlogs)
    this.#left -= count
    return { operation: random.pick([...faultyOperations, removedOperation]), count }
  }
}
