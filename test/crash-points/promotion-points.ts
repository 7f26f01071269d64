// The crash points of a deferred call that calls other services (rule R43). Its instance begins the transaction itself,
// so these points have a real coordinator and real stand-ins instead of scripted ones.
import { setTimeout as sleep } from 'node:timers/promises'
import { memoryDatabase } from '@verdict/testing'
import { type CrashPoint, maxStatements } from '../../packages/testing/src/crash-kit/crash-point.ts'
import { type Example, readState } from '../../packages/testing/src/crash-kit/example.ts'
import { deferredOutcome, type Observation } from '../../packages/testing/src/crash-kit/observation.ts'
import type { OperationRun } from '../../packages/testing/src/crash-kit/operation-run.ts'
import { sendExample } from '../../packages/testing/src/crash-kit/send-example.ts'
import { startStage } from '../../packages/testing/src/crash-kit/stage.ts'
import { awaitPatiently, pollMs } from '../../packages/testing/src/crash-kit/waiting.ts'
import type { CrashMoment, Plan } from './probe.ts'
import { ServiceProcess } from './service-process.ts'

export interface PromotionPoint extends CrashPoint {
  readonly kind: 'deferred'
  /** The instance crashes at this moment, and another one continues. */
  readonly hold?: CrashMoment
  /** The called services only read, so the attempt commits in one phase. */
  readonly isOnlyWriter?: true
}

/** Returns every crash point of a deferred call that runs these statements and makes these calls. */
export function promotionPointsOf(
  statements: readonly string[],
  calls: OperationRun['calls'],
): readonly PromotionPoint[] {
  const at = (title: string, hold: CrashMoment): PromotionPoint => ({
    kind: 'deferred',
    title,
    when: 'When it is retried after a crash',
    hold,
  })
  const asOnlyWriter = (title: string, hold: CrashMoment): PromotionPoint => ({
    ...at(`the only writer, ${title}`, hold),
    isOnlyWriter: true,
  })
  return [
    ...statements.map((text, index) =>
      at(`crash in the operation, after statement ${index + 1} (${text})`, `statement ${index + 1}`),
    ),
    ...calls
      .slice(0, maxStatements)
      .flatMap(({ called, operation }, index) =>
        (['before', 'after'] as const).map((side) =>
          at(`crash in the operation, ${side} call ${index + 1} (${called}.${operation})`, `${side} call ${index + 1}`),
        ),
      ),
    at('crash when the attempt becomes a branch', 'promoted'),
    at('crash after the operation, before prepare', 'returned'),
    at('crash in prepare, before it is durable', 'preparing'),
    at('crash in prepare, once it is durable', 'durable'),
    at('crash on the outcome, before it is applied', 'ending'),
    at('crash on the outcome, once it is applied', 'ended'),
    asOnlyWriter('crash in the commit, before it is durable', 'committing'),
    asOnlyWriter('crash in the commit, once it is durable', 'committed'),
  ]
}

/**
 * Runs one crash point on fresh data.
 * @throws Error if the calls have not taken effect exactly once in the stand-ins
 */
export async function runPromotionPoint(test: Example, point: PromotionPoint): Promise<Observation> {
  const { hold, isOnlyWriter, title } = point
  const processes: ServiceProcess[] = []
  const callLog = isOnlyWriter ? undefined : memoryDatabase()
  await using stage = await startStage(test, {
    async serve(defined, { bus }) {
      // The transaction that stores the call passes the same moments, before the operation runs.
      const plan: Plan = processes.length === 0 && hold ? { hold, awaitsRun: true } : {}
      const process = await ServiceProcess.start(() => defined, bus, plan)
      processes.push(process)
      return process
    },
    refuses: () => undefined,
    callLog,
  })
  const before = await readState(test)
  const [first] = processes as [ServiceProcess]
  await stage.client.transaction((tx) => sendExample(test, stage, tx), { wait: 'applied' })
  const waitForOutcomes = async (process: ServiceProcess): Promise<void> => {
    while (!process.probe.isDead) {
      const { unsettled, underway } = stage.inProcess.coordinator.status()
      if (unsettled + underway === 0 && !(await process.hasPrepared())) return
      await sleep(pollMs)
    }
  }
  const runAll = (process: ServiceProcess): Promise<void> =>
    awaitPatiently(`The deferred call at the point "${title}"`, async () => {
      // A prepared branch keeps the row locked, so that its lease cannot be skipped.
      await waitForOutcomes(process)
      await process.runDeferredCalls()
      await waitForOutcomes(process)
    })
  if ((await Promise.race([first.probe.held, runAll(first)])) === 'held') {
    await first.crash()
    await stage.restart()
    await runAll(processes.at(-1) as ServiceProcess)
  }
  const runs = processes.flatMap(({ probe }) => probe.runs)
  const called = deferredOutcome(runs)
  const [applied, made] = [callLog?.values().size, called?.kind === 'value' ? runs.at(-1)?.calls.length : 0]
  if (applied !== undefined && applied !== made)
    throw new Error(`At the point "${title}", the stand-ins have committed ${applied} calls instead of ${made}.`)
  const { isReached } = first.probe
  const state = await readState(test)
  return { before, runs, isReached, early: [], outcome: 'committed', state, called, again: undefined, isLocked: false }
}
