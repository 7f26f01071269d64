import type { World } from '../world.ts'
import { SimulatedBus } from './bus.ts'
import { SimulatedClock } from './clock.ts'
import { type Disk, SimulatedDisk } from './disk.ts'
import { type SimulatedNetwork, topologies } from './network.ts'
import type { SeededRandom } from './random.ts'
import type { ProcessRun, ScheduledEvent, Timeline } from './timeline.ts'
import type { Trace, TraceKind } from './trace.ts'

/** The world of one run of a simulated process. */
export interface SimulatedWorld extends World {
  readonly random: SeededRandom
  readonly disk: Disk
  /** Name of the process. */
  readonly name: string
  /** Number of the run, from 1. */
  readonly incarnation: number
}

/** Starts one run: builds a role in the given world. If it throws or rejects, the simulation fails. */
export type Main = (world: SimulatedWorld) => void | Promise<void>

/** What all processes of a simulation share. */
export interface SimulationContext {
  readonly timeline: Timeline
  readonly network: SimulatedNetwork
  readonly trace: Trace
  readonly random: SeededRandom
  /** Receives the error of a role. */
  readonly fail: (error: unknown) => void
}

/** One run of a process. Its timers, messages and flushes are cancelled when it ends. */
class Incarnation implements ProcessRun {
  alive = true
  held: ScheduledEvent[] | undefined
  readonly clock: SimulatedClock
  readonly world: SimulatedWorld

  constructor(around: SimulationContext, name: string, incarnation: number, disk: SimulatedDisk) {
    const random = around.random.fork(`${name}/${incarnation}`)
    const owner = { name, run: this }
    // Clocks start at different times, because readings of two machines must not be compared.
    this.clock = new SimulatedClock(around.timeline, around.trace, owner, random.integer(1_000, 1_000_000))
    const { network, timeline } = around
    const bus = topologies.get(network)?.connect(owner, this.clock) ?? new SimulatedBus(network, timeline, owner)
    this.world = { clock: this.clock, random, bus, disk: disk.open(this), name, incarnation }
  }
}

/** A simulated process, which can die and be restarted on the same disk. */
export class SimulatedProcess {
  readonly name: string
  readonly disk: SimulatedDisk
  readonly #around: SimulationContext
  readonly #main: Main
  #run: Incarnation | undefined
  #incarnation = 0
  #clockRate = 1
  #wallOffsetMs = 0

  constructor(around: SimulationContext, name: string, main: Main) {
    this.name = name
    this.disk = new SimulatedDisk(name, around.timeline, around.random.fork(`${name}/disk`), around.trace)
    this.#around = around
    this.#main = main
  }

  /** Whether it runs, paused or not. */
  get running(): boolean {
    return this.#run?.alive === true
  }

  get paused(): boolean {
    return this.#run?.held !== undefined
  }

  /** Number of runs so far. */
  get incarnation(): number {
    return this.#incarnation
  }

  /** The world of the present run. @throws Error when the process is dead. */
  get world(): SimulatedWorld {
    return this.#living().world
  }

  /** Starts a run; `main` is called as the next event. @throws Error when the process runs already. */
  start(): void {
    if (this.running) throw new Error(`${this.name} runs already; crash it first, or restart it.`)
    if (this.#run !== undefined) this.#around.network.leave(this.#run)
    const run = new Incarnation(this.#around, this.name, ++this.#incarnation, this.disk)
    this.#run = run
    if (this.#clockRate !== 1) run.clock.setRate(this.#clockRate)
    run.clock.setWallOffset(this.#wallOffsetMs)
    this.#around.timeline.plan(0, run, () => {
      this.#record('start', `incarnation ${run.world.incarnation}`)
      const begun = this.#main(run.world)
      begun?.catch((error: unknown) => {
        if (run.alive) this.#around.fail(error)
      })
    })
  }

  /** Kills the process, as `kill -9` does. The broker notices at once. Does nothing if it is dead. */
  crash(): void {
    const run = this.#end('crash')
    if (run !== undefined) this.#around.network.leave(run)
  }

  /**
   * Cuts the machine's power. The broker does not notice until the process starts again: messages are lost without a
   * report, and a queue group may still choose the dead process. Does nothing if it is dead.
   */
  powerCut(): void {
    this.#end('power-cut')
  }

  /** Kills the process if it runs, and starts it again on the same disk. */
  restart(): void {
    this.crash()
    this.start()
  }

  /** Suspends the process, as SIGSTOP does. Events in between are delivered together when it is resumed. */
  pause(): void {
    const run = this.#living()
    if (run.held !== undefined) return
    run.held = []
    this.#record('pause')
  }

  resume(): void {
    const run = this.#living()
    const { held } = run
    if (held === undefined) return
    run.held = undefined
    this.#record('resume')
    this.#around.timeline.release(held)
  }

  /**
   * Sets the local milliseconds for each virtual one, in this run and later ones.
   * @throws RangeError unless it is above 0.
   */
  setClockRate(rate: number): void {
    if (!(rate > 0)) throw new RangeError(`A clock cannot run at ${rate}: expected a number above 0.`)
    this.#clockRate = rate
    this.#record('note', `clock rate ${rate}`)
    if (this.running) this.#living().clock.setRate(rate)
  }

  /** Sets the wall clock's difference from the right time, in this run and later ones. */
  setWallOffset(offsetMs: number): void {
    this.#wallOffsetMs = offsetMs
    this.#record('note', `wall clock ${offsetMs} ms off`)
    if (this.running) this.#living().clock.setWallOffset(offsetMs)
  }

  #living(): Incarnation {
    if (this.#run?.alive) return this.#run
    throw new Error(`${this.name} is dead; start it first.`)
  }

  #end(kind: 'crash' | 'power-cut'): Incarnation | undefined {
    const run = this.#run
    if (!run?.alive) return undefined
    run.alive = false
    run.held = undefined
    this.disk.crash()
    this.#record(kind)
    return run
  }

  #record(kind: TraceKind, text = ''): void {
    this.#around.trace.record({ atMs: this.#around.timeline.nowMs, kind, from: this.name, text })
  }
}
