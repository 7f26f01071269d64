import type { SeededRandom } from '@verdict/runtime/simulated'

/** What one operation does, whether it runs as a job or is called by one. */
export interface Work {
  /** Unique in its history. */
  readonly name: string
  /** The service that runs it. */
  readonly at: string
  /** When it writes its row, compared with its calls. */
  readonly writes: 'first' | 'last' | 'never'
  readonly usesSharedRow: boolean
  readonly isHttp: boolean
  readonly calls: readonly Work[]
  readonly isParallel: boolean
  /** The steps that it defers. */
  readonly next: readonly Step[]
}

/** The endings after which a step is retried. */
export const failures = ['throws', 'hangs', 'callee fails'] as const
export const refusals = ['refuses', 'callee refuses'] as const

/** How a run of a step ends if nothing else goes wrong. */
export type Ending = 'returns' | (typeof failures)[number] | (typeof refusals)[number]

/** A deferred call, a compensation or a scheduled call. */
export interface Step extends Work {
  readonly kind: 'deferred call' | 'compensation' | 'scheduled call'
  /** The endings of its first runs. Later runs return. */
  readonly endings: readonly Ending[]
  /** What it does with the error of a call. Careless code ignores it, or takes every error for a refusal. */
  readonly onError: 'rethrows' | 'ignores' | 'refuses'
  readonly compensation?: Step
}

/** The probabilities with which the steps of one history are drawn. */
export interface Mix {
  readonly http: number
  readonly sharing: number
  readonly failing: number
  readonly refusing: number
}

/** The longest chain of steps. */
const maxDepth = 3

export function drawMix(random: SeededRandom): Mix {
  return {
    http: random.pick([0, 0, 0.4]),
    sharing: random.pick([0, 0.2]),
    failing: random.pick([0.1, 0.3]),
    refusing: random.pick([0.1, 0.4]),
  }
}

/** Returns the work and all that it calls, directly or not. */
export function partsOf(work: Work): readonly Work[] {
  return [work, ...work.calls.flatMap(partsOf)]
}

/** Draws the workflows of one history. Messages carry only the names of their parts. */
export class Planner {
  readonly #random: SeededRandom
  readonly #mix: Mix
  readonly #services: readonly string[]
  readonly #works = new Map<string, Work>()

  constructor(random: SeededRandom, mix: Mix, services: readonly string[]) {
    this.#random = random
    this.#mix = mix
    this.#services = services
  }

  find(name: string): Work {
    const work = this.#works.get(name)
    if (work === undefined) throw new Error(`Nothing is planned under the name ${name}.`)
    return work
  }

  /** Draws the call of a client that begins a workflow. It always writes, so its row shows whether it has committed. */
  drawStart(name: string): Work {
    const at = this.#random.pick(this.#services)
    const next = [this.#drawStep(`${name}>1`, 'deferred call', 1)]
    return this.#add({ ...this.#drawCall(name, at, [at], maxDepth), isHttp: false, writes: 'first', next })
  }

  /** Returns the step for one time of a schedule. */
  scheduled(name: string, at: string): Step {
    return (this.#works.get(name) as Step | undefined) ?? this.#drawStep(name, 'scheduled call', 2, at)
  }

  #drawStep(name: string, kind: Step['kind'], depth: number, at = this.#random.pick(this.#services)): Step {
    const random = this.#random
    const isParallel = random.chance(0.3)
    const count = random.pick([0, 1, 1, 1, 2])
    // Parallel calls stay in different services, because one branch runs only one call at a time.
    const others = this.#services.filter((service) => service !== at)
    const calls = (isParallel ? others.slice(0, count) : Array.from({ length: count }, () => random.pick(others))).map(
      (to, index) => this.#drawCall(`${name}.${index + 1}`, to, isParallel ? this.#services : [to], depth),
    )
    const work = { ...this.#drawWork(name, at, depth, 0.7), calls, isParallel }
    // Only rows show that a step is done.
    const writes = partsOf(work).some((part) => part.writes !== 'never') ? work.writes : 'last'
    const mayRefuse = kind === 'deferred call'
    const isPossible = (ending: Ending): boolean => count > 0 || !ending.startsWith('callee')
    const endings = [
      ...(random.chance(this.#mix.failing) ? [random.pick(failures.filter(isPossible))] : []),
      ...(mayRefuse && random.chance(this.#mix.refusing) ? this.#drawRefusals(isPossible) : []),
    ]
    const onError = random.pick(['rethrows', 'rethrows', 'ignores', 'refuses'] as const)
    const compensation = mayRefuse && this.#drawStep(`${name}!`, 'compensation', Math.max(depth + 1, maxDepth - 1))
    return this.#add({ ...work, writes, kind, endings, onError, ...(compensation && { compensation }) })
  }

  /** If a refusal is lost in a crash, the next run may refuse again, or succeed. */
  #drawRefusals(isPossible: (ending: Ending) => boolean): readonly Ending[] {
    const refusal = this.#random.pick(refusals.filter(isPossible))
    return this.#random.chance(0.5) ? [refusal] : [refusal, refusal]
  }

  /** @param busy the services that it must not call */
  #drawCall(name: string, at: string, busy: readonly string[], depth: number): Work {
    const free = this.#services.filter((service) => !busy.includes(service))
    const isNested = free.length > 0 && this.#random.chance(0.25)
    const calls = isNested ? [this.#drawCall(`${name}.1`, this.#random.pick(free), this.#services, depth)] : []
    return this.#add({ ...this.#drawWork(name, at, depth, 0.1), isHttp: this.#random.chance(this.#mix.http), calls })
  }

  #drawWork(name: string, at: string, depth: number, deferring: number): Work {
    const random = this.#random
    const defers = depth < maxDepth && random.chance(deferring)
    return {
      name,
      at,
      writes: random.pick(['first', 'last', 'never'] as const),
      usesSharedRow: random.chance(this.#mix.sharing),
      isHttp: false,
      calls: [],
      isParallel: false,
      next: defers ? [this.#drawStep(`${name}>${depth + 1}`, 'deferred call', depth + 1)] : [],
    }
  }

  #add<Planned extends Work>(work: Planned): Planned {
    this.#works.set(work.name, work)
    return work
  }
}
