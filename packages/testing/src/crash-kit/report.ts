import { failureMessage, reportLine } from '../finding.ts'
import { causes, type Fault, type FaultKind } from './fault.ts'

/** One crash point, and the fault that was found there. */
export interface CrashLine {
  readonly point: string
  readonly fault?: Fault
}

/** The result of `crashTest`. */
export class CrashReport {
  readonly participant: string
  readonly operation: string
  readonly lines: readonly CrashLine[]
  /** The faults that were found, one for each cause. Empty if the service passed. */
  readonly faults: readonly Fault[]
  readonly #accepted: ReadonlySet<FaultKind>

  constructor(participant: string, operation: string, lines: readonly CrashLine[], accepted: readonly FaultKind[]) {
    this.participant = participant
    this.operation = operation
    this.lines = lines
    this.#accepted = new Set(accepted)
    const found = lines.flatMap(({ fault }) => (fault === undefined ? [] : [fault]))
    this.faults = causes(found).filter(({ kind }) => !this.#accepted.has(kind))
  }

  /**
   * Throws if the test found a fault. The message lists every cause and every crash point.
   * @throws CrashTestError
   */
  assert(): void {
    if (this.faults.length > 0) throw new CrashTestError(this)
  }

  /** One line for each crash point. */
  toString(): string {
    const wrong = this.lines.filter(({ fault }) => fault !== undefined).length
    const title = `${this.participant}.${this.operation}: ${this.lines.length} crash points, ${wrong} of them with a finding`
    const lines = this.lines.map(({ point, fault }) =>
      reportLine(point, fault, fault && this.#accepted.has(fault.kind)),
    )
    return [title, ...lines].join('\n')
  }
}

/**
 * The error that `assert()` of a `CrashReport` throws. The message explains what would go wrong in the service, and how
 * to fix it.
 */
export class CrashTestError extends Error {
  override readonly name = 'CrashTestError'
  readonly report: CrashReport

  constructor(report: CrashReport) {
    super(failureMessage(report.faults, report.toString()))
    this.report = report
  }
}
