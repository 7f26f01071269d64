import type { Resource } from '@verdict/participant'
import type { DepartingMessage, Fate, SeededRandom, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import type { Group } from '../attacks/group.ts'
import { readMessage } from '../read-message.ts'
import type { Fault, VisibilityPlan } from './visibility-plan.ts'

/** The longest delays: before a waiter applies an outcome, and before and beyond its time limit. */
const delayLimitsMs = [15, 60, 60, 150, 150, 400, 2_000, 5_000]

/** Injects faults where a commit is applied, and into the lists and inquiries of the waiters. */
export class VisibilityFaults {
  readonly injected: Record<string, number> = {}
  isActive = false
  readonly #simulation: Simulation
  readonly #group: Group
  readonly #rates: VisibilityPlan['rates']
  readonly #random: SeededRandom
  #isGroupIntact = true

  constructor(simulation: Simulation, group: Group, { rates }: VisibilityPlan) {
    this.#simulation = simulation
    this.#group = group
    this.#rates = rates
    this.#random = simulation.random.fork('visibility faults')
    const repeater = simulation.process('repeater')
    repeater.start()
    simulation.network.intercept((departing) => {
      const repeat = (): void => repeater.world.bus.publish(departing.subject, departing.payload.slice())
      return departing.from === repeater.name ? 'pass' : this.#fateOf(departing, repeat)
    })
  }

  /** Adds faults to the resource of an instance. */
  disturb(resource: Resource<object>, { clock }: SimulatedWorld, crash: (downMs: number) => void): void {
    const [finish, inDoubt] = [resource.finish.bind(resource), resource.inDoubt.bind(resource)]
    const delay = () => new Promise<void>((resolve) => clock.after(this.#drawDelayMs(), resolve))
    resource.finish = async (...args) => {
      if (this.#happens('instanceCrashes')) this.#simulation.plan(0, () => crash(this.#drawDelayMs()))
      if (this.#happens('commitLate')) await delay()
      return await finish(...args)
    }
    resource.inDoubt = async (...args) => {
      const rows = await inDoubt(...args)
      if (this.#happens('listFails')) throw new Error('The list of prepared branches has failed.')
      if (this.#happens('listLate')) await delay()
      return rows
    }
  }

  #fateOf(departing: DepartingMessage, repeat: () => void): Fate {
    const type = readMessage(departing)?.type
    if (type === 'vote' || type === 'outcome') this.#simulation.plan(0, () => this.#mayChangeLeader())
    if (type === 'vote' && this.#happens('voteLate')) return { delayMs: this.#drawDelayMs() }
    if (type === 'outcome' && this.#happens('outcomeLost')) return 'lose'
    if (type !== 'inquiry' && type !== 'inquiryAnswer') return 'pass'
    if (this.#happens('inquiryRepeated')) this.#simulation.plan(this.#drawDelayMs(), repeat)
    if (this.#happens('inquiryLost')) return 'lose'
    return this.#happens('inquiryLate') ? { delayMs: this.#drawDelayMs() } : 'pass'
  }

  #mayChangeLeader(): void {
    const group = this.#group
    if (!this.#isGroupIntact || group.findLeader() === undefined) return
    const crashes = this.#happens('leaderCrashes')
    if (!crashes && !this.#happens('leaderDeposed')) return
    const leader = crashes ? group.crashLeader() : group.isolateLeader()
    this.#isGroupIntact = false
    this.#simulation.plan(this.#random.between(500, 4_000), () => {
      if (crashes) leader.start()
      group.heal()
      this.#isGroupIntact = true
    })
  }

  #happens(fault: Fault): boolean {
    if (!this.isActive || !this.#random.chance(this.#rates.get(fault) ?? 0)) return false
    this.injected[fault] = (this.injected[fault] ?? 0) + 1
    return true
  }

  #drawDelayMs(): number {
    return this.#random.between(1, this.#random.pick(delayLimitsMs))
  }
}
