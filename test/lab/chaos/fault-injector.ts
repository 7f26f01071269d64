import { setTimeout as pause } from 'node:timers/promises'
import { aim, type Fault } from './faults.ts'
import type { FaultKind, PlannedFault } from './plan.ts'
import type { System } from './system.ts'
import type { TransferTotals } from './transfer-totals.ts'

/** What became of a planned fault. */
export interface InjectedFault {
  readonly kind: FaultKind
  readonly target: string
  readonly fromMs: number
  toMs: number
  /** Transfers that were under way when it struck. */
  readonly inFlight: readonly string[]
  /** What was seen of it from outside. */
  seen: string | undefined
}

export type Print = (text: string) => void

/** Injects the planned faults, each at its time, and records which transfers were in flight. */
export class FaultInjector {
  readonly done: InjectedFault[] = []
  readonly #system: System
  readonly #totals: TransferTotals
  readonly #print: Print
  readonly #startedMs = Date.now()
  /** Parts of the system that are broken at the moment. */
  readonly #broken = new Set<string>()
  readonly #running = new Set<Promise<void>>()

  constructor(system: System, totals: TransferTotals, print: Print) {
    this.#system = system
    this.#totals = totals
    this.#print = print
  }

  /** Returns when all of them are over. */
  async run(plan: readonly PlannedFault[], signal: AbortSignal): Promise<void> {
    for (const planned of plan) {
      await pause(Math.max(0, this.#startedMs + planned.atMs - Date.now()))
      if (signal.aborted) break
      const running = this.#inject(planned, signal)
      this.#running.add(running)
      void running.finally(() => this.#running.delete(running))
    }
    await Promise.all(this.#running)
  }

  async #inject(planned: PlannedFault, signal: AbortSignal): Promise<void> {
    const fault = await aim(this.#system, planned)
    const line = `${seconds(Date.now() - this.#startedMs)}  ${planned.kind}`
    if (fault === undefined) return this.#print(`${line}: there is nothing to strike`)
    const busy = fault.parts.find((part) => this.#broken.has(part))
    if (busy !== undefined) return this.#print(`${line}: passed over, ${busy} is broken already`)
    await this.#break(planned, fault, line, signal)
  }

  async #break({ kind, durationMs }: PlannedFault, fault: Fault, line: string, signal: AbortSignal): Promise<void> {
    for (const part of fault.parts) this.#broken.add(part)
    this.#totals.poll()
    const inFlight = [...this.#totals.open.keys()]
    const strike: InjectedFault = {
      kind,
      target: fault.target,
      fromMs: Date.now(),
      toMs: Infinity,
      inFlight,
      seen: undefined,
    }
    this.done.push(strike)
    this.#print(
      `${line}: ${fault.target}, for ${(durationMs / 1_000).toFixed(1)} s, with ${inFlight.length} transfers in flight`,
    )
    await fault.begin()
    await Promise.race([pause(durationMs), aborted(signal)])
    strike.seen = await fault.end()
    strike.toMs = Date.now()
    for (const part of fault.parts) this.#broken.delete(part)
    if (strike.seen !== undefined)
      this.#print(`${seconds(strike.toMs - this.#startedMs)}  ${kind}: ${fault.target}, over: ${strike.seen}`)
  }
}

export function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1).padStart(7)} s`
}

function aborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
}
