import type { SeededRandom, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import type { SimulatedDatabase } from '@verdict/testing'
import type { Group } from '../attacks/group.ts'
import type { CrashPoint } from '../crashing-resource.ts'
import type { Overrides } from '../history-config.ts'
import { readMessage } from '../read-message.ts'

/** The highest rate of each fault, for each callback, message or step of a store. */
const maxRates = {
  callbackThrows: 0.3,
  messageLost: 0.1,
  stepLate: 0.2,
  databaseOutage: 0.03,
  instanceCrashes: 0.08,
  connectionsBreak: 0.1,
  databaseCrash: 0.04,
  failover: 0.1,
  leaderCrashes: 0.05,
}

const delayLimitsMs = [20, 200, 200, 3_000]

/** Long enough to leave a caller in doubt. */
const outageMs = 15_000

/** Injects faults around the steps that store a key. */
export class KeyFaults {
  readonly injected: Record<string, number> = {}
  isActive = false
  readonly #simulation: Simulation
  readonly #group: Group
  readonly #random: SeededRandom
  readonly #rates: ReadonlyMap<string, number>

  constructor(simulation: Simulation, group: Group, given: Overrides = []) {
    const random = simulation.random.fork('key faults')
    const chosen = Object.entries(maxRates).filter(() => random.chance(0.6))
    this.#rates = new Map([...chosen.map(([name, max]) => [name, random.between(0, max)] as const), ...given])
    this.#simulation = simulation
    this.#group = group
    this.#random = random
    simulation.network.intercept((sent) => (readMessage(sent) && this.happens('messageLost') ? 'lose' : 'pass'))
  }

  happens(fault: keyof typeof maxRates): boolean {
    if (!this.isActive || !this.#random.chance(this.#rates.get(fault) ?? 0)) return false
    this.injected[fault] = (this.injected[fault] ?? 0) + 1
    return true
  }

  /** Returns the faults of one instance. `crash` ends its process for a while. */
  at({ name, clock }: SimulatedWorld, database: SimulatedDatabase, crash: (downMs: number) => void): CrashPoint {
    // The fault often arrives while the database flushes the step.
    const soon = (fault: () => unknown) => this.#simulation.plan(this.#random.between(0, 30), () => void fault())
    return async () => {
      if (this.happens('instanceCrashes')) soon(() => crash(this.#drawDelayMs()))
      if (this.happens('connectionsBreak')) soon(() => database.disconnect(name))
      if (this.happens('databaseCrash')) soon(() => this.#crashDatabase(database, this.#drawDelayMs()))
      if (this.happens('databaseOutage')) soon(() => this.#crashDatabase(database, outageMs))
      // A synchronous standby lacks only records whose flush has not returned.
      if (this.happens('failover')) soon(() => database.failover({ kind: 'newest', records: 0 }))
      if (this.happens('leaderCrashes')) soon(() => this.#crashLeader())
      if (this.happens('stepLate')) await new Promise<void>((resolve) => clock.after(this.#drawDelayMs(), resolve))
    }
  }

  #crashDatabase(database: SimulatedDatabase, downMs: number): void {
    database.crash()
    this.#simulation.plan(downMs, () => database.restart())
  }

  #crashLeader(): void {
    if (this.#group.findLeader() === undefined) return
    const leader = this.#group.crashLeader()
    this.#simulation.plan(this.#drawDelayMs(), () => leader.start())
  }

  #drawDelayMs(): number {
    return this.#random.between(1, this.#random.pick(delayLimitsMs))
  }
}
