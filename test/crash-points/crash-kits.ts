import { type CrashReport, type CrashTest, crashTest, type TestedParticipant } from '@verdict/testing'
import { type CrashPoint, deferredTrial } from '../../packages/testing/src/crash-kit/crash-point.ts'
import { isDeferred, ownerOf } from '../../packages/testing/src/crash-kit/example.ts'
import type { OperationRun } from '../../packages/testing/src/crash-kit/operation-run.ts'
import { runPoints } from '../../packages/testing/src/crash-kit/run-points.ts'
import {
  deferredPointsOf,
  delegationPointsOf,
  passedPoints,
  pointsOf,
  type ScriptedPoint,
  trial,
} from './crash-point.ts'
import { type PromotionPoint, promotionPointsOf, runPromotionPoint } from './promotion-points.ts'
import { runPoint } from './run-point.ts'
import { TestEnvironment } from './test-environment.ts'

export type CrashKit = typeof crashTest

/** The two ways to test an operation: as users do, and with a crash at every step of the protocol. */
export const crashKits: readonly { readonly name: string; readonly kit: CrashKit }[] = [
  { name: 'crashTest', kit: crashTest },
  { name: 'crashAtEveryPoint', kit: crashAtEveryPoint },
]

/**
 * Like `crashTest`, but with a scripted client and group, which stop the instance at about fifty points. To an
 * operation these points are alike, so they test Verdict's participant and its resources.
 */
export async function crashAtEveryPoint<P extends TestedParticipant>(test: CrashTest<P>): Promise<CrashReport> {
  const tested = test.define()
  if (isDeferred(test) && test.standIns !== undefined) {
    const run = (point: PromotionPoint) => runPromotionPoint(test, point)
    const runner = { trial: deferredTrial, pointsOf: promotionPointsOf, run }
    return await runPoints<PromotionPoint>(tested.name, test, runner)
  }
  await using environment = new TestEnvironment(test, tested.name, ownerOf(test, tested))
  const allPointsOf = (statements: readonly string[], calls: OperationRun['calls']): readonly ScriptedPoint[] => {
    if (isDeferred(test)) return [...deferredPointsOf(statements), ...passedPoints()]
    // A one-shot accepts no delegations, and has neither metadata nor a caller other than its owner.
    const needsOwner = calls.length > 0 || test.metadata !== undefined || test.caller !== undefined
    const points = [...pointsOf(statements), ...delegationPointsOf(calls)]
    return points.filter((point) => !(needsOwner && 'path' in point && point.path === 'one-shot'))
  }
  return await runPoints<CheckedPoint>(tested.name, test, {
    trial: checked(isDeferred(test) ? deferredTrial : trial),
    pointsOf: (statements, calls) => allPointsOf(statements, calls).map(checked),
    run: ({ script }) => runPoint(environment, script),
  })
}

type CheckedPoint = CrashPoint & { readonly script: ScriptedPoint }

/** The checker treats all scripts of a single transaction alike. */
function checked(script: ScriptedPoint): CheckedPoint {
  const { kind } = script
  return { ...script, kind: kind === 'deferred' || kind === 'at-once' ? kind : 'transaction', script }
}
