import {
  type InstanceId,
  makeKey,
  ownerName,
  participantName,
  type Revision,
  type RunningInstance,
  type Viewed,
} from '@verdict/protocol'
import type { ActivityPeriod } from '@verdict/protocol/internal'
import type { Observation } from '../src/findings/observation.ts'
import { situations } from './situations.ts'

/** A lock whose holder has the token 41, and has held it for 3 minutes. Each waiter has waited for 20 s. */
export function heldLock(name: string, waiters: number, process = 'host-a:17'): Viewed {
  const claim = { mark: 41 as Revision, owner: ownerName('reports'), process, ageMs: 180_000 }
  const waiting = Array.from({ length: waiters }, () => ({ ...claim, ageMs: 20_000, waits: true as const }))
  return { type: 'viewed', place: makeKey('lock', name), version: claim.mark, occupants: [claim, ...waiting] }
}

/**
 * A group with traffic, locks, a service with errors and a retired service. `text` is used wherever users choose the
 * text.
 */
export function busySituation(text = 'gateway-down') {
  const payments = participantName('payments')
  const coupons = participantName('coupons')
  const cause = { code: text, message: text, retryable: false }
  const period: ActivityPeriod = {
    logged: 1_200,
    onePhase: 30,
    readOnly: 4,
    inDoubt: 2,
    aborts: [
      { code: 'sold-out', count: 50, isFailure: false },
      { code: text, count: 7, isFailure: true },
    ],
    p50Ms: 4.8,
    p99Ms: 90.5,
  }
  const idle: ActivityPeriod = { logged: 0, onePhase: 0, readOnly: 0, inDoubt: 0, aborts: [] }
  const instance: RunningInstance = {
    participant: payments,
    instance: 'one' as InstanceId,
    ageMs: 0,
    version: '0.4.0',
    process: text,
    store: text,
    condition: { findings: [] },
    open: 3,
    prepared: 1,
    branches: { total: 20, failed: 10, cause, quietMs: 0 },
    errors: [{ code: text, operation: text, message: text, count: 10, ageMs: 2_000 }],
    calls: { due: 12, dueForMs: 120_000, failed: 0, failing: { key: text, operation: text, tries: 2, code: text } },
  }
  const services = [
    { participant: coupons, reporting: 0, silent: 0, isConnected: false, isRetired: true },
    { participant: payments, reporting: 2, silent: 0, isConnected: true, isRetired: false },
  ]
  return {
    ...situations.well,
    instances: [instance, { ...instance, instance: 'two' as InstanceId }],
    survey: { ageMs: 0, isAnswered: true, known: services.length, services },
    activity: {
      periodMs: 15_000,
      periods: [period, idle],
      total: period,
      recent: { total: 0, failed: 0 },
      participants: [],
      locks: [{ key: makeKey('lock', 'nightly'), total: 2, failed: 2, cause, quietMs: 5_000 }],
    },
    locks: [heldLock('free', 0, text), heldLock('nightly', 7, text)],
  } satisfies Observation
}
