import type { DeferredCallStore, OpenCall, Resource } from '@verdict/participant'
import type { SeededRandom, SimulatedProcess, SimulatedWorld } from '@verdict/runtime/simulated'
import type { Bank } from '../bank.ts'
import { type CrashPoint, wrapSteps } from '../crashing-resource.ts'
import type { Nemesis } from '../nemesis.ts'
import { withCallStore } from '../observed-jobs.ts'
import type { System } from '../system.ts'

const faults = [
  'instance crashes',
  'instance pauses',
  'instance stops',
  'database crashes',
  'leader crashes',
  'group crashes',
  'other service crashes',
] as const

type Moment = 'at the promotion' | `${'before' | 'after'} ${Parameters<CrashPoint>[0]}`

/** The faults that must happen while a step is in doubt, as states. */
export const faultStates: readonly string[] = faults.map((fault) => `${fault} after prepare`)

/** Faults are this much more likely once the branch is prepared, because it is then in doubt. */
const inDoubtFactor = 3

/** The longest delay of a fault. The group decides within this time. */
const maxDelayMs = 8

/** Aims faults at the transactions that attempts become. They take milliseconds, so other faults rarely hit them. */
export class PromotionFaults {
  readonly #random: SeededRandom
  readonly #chance: number
  readonly #reach: (state: string) => void
  #target: { readonly system: System; readonly nemesis: Nemesis } | undefined

  /** @param chance the probability of a fault at each moment */
  constructor(random: SeededRandom, chance: number, reach: (state: string) => void) {
    this.#random = random
    this.#chance = chance
    this.#reach = reach
  }

  /** Injects faults for as long as the nemesis does. */
  start(system: System, nemesis: Nemesis): void {
    this.#target = { system, nemesis }
  }

  /** Returns the resource of an instance, with faults at the promotion and around the end of the promoted branch. */
  disturb<Session extends object>(resource: Resource<Session>, world: SimulatedWorld): Resource<Session> {
    const atStep: CrashPoint = async (what, when) => this.#mayInject(world, `${when} ${what}`)
    const disturbCall = (call: OpenCall): OpenCall => ({
      ...call,
      promote: (id) => {
        this.#mayInject(world, 'at the promotion')
        return wrapSteps(call.promote?.(id) as ReturnType<NonNullable<OpenCall['promote']>>, atStep)
      },
    })
    const disturbStore = (store: DeferredCallStore): DeferredCallStore => ({
      ...store,
      open: (...args) => store.open(...args).then((call) => call && disturbCall(call)),
    })
    return withCallStore(resource, disturbStore)
  }

  #mayInject({ name }: SimulatedWorld, moment: Moment): void {
    const chance = moment === 'after prepare' ? Math.min(1, inDoubtFactor * this.#chance) : this.#chance
    if (this.#target?.nemesis.happens('faultAtPromotion', chance) !== true) return
    const { system, nemesis } = this.#target
    const { simulation, banks } = system
    const instance = simulation.processes.get(name) as SimulatedProcess
    const bank = banks.find(({ instances }) => instances.includes(instance)) as Bank
    const other = this.#random.pick(banks.filter((one) => one !== bank))
    const actions: Record<(typeof faults)[number], () => unknown> = {
      'instance crashes': () => nemesis.kill(instance),
      'instance pauses': () => nemesis.pause(instance),
      'instance stops': () => bank.renew(instance),
      'database crashes': () => nemesis.crashDatabase(bank),
      'leader crashes': () => nemesis.killLeaders(),
      'group crashes': () => system.replicas.map((replica) => nemesis.kill(replica, 'power cut')),
      'other service crashes': () => other.instances.map((process) => nemesis.kill(process)),
    }
    const fault = this.#random.pick(faults)
    if (moment === 'after prepare') this.#reach(`${fault} ${moment}`)
    simulation.note('fault', `${fault} ${moment}`)
    simulation.plan(
      this.#random.pick([0, this.#random.between(0, maxDelayMs)]),
      () => system.isCalm || actions[fault](),
    )
  }
}
