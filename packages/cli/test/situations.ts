import {
  type Epoch,
  type InDoubt,
  type InstanceId,
  makeToken,
  participantName,
  type StatusReport,
} from '@verdict/protocol'
import type { Observation, ObservedCalls } from '../src/findings/observation.ts'
import { group, noServices, nowMs } from './fake-group.ts'
import { id } from './samples.ts'

const minute = 60_000
const payments = participantName('payments')
const orders = participantName('orders')

const leader: StatusReport = {
  type: 'statusReport',
  group,
  replica: 'n1',
  role: 'leader',
  leader: 'n1',
  term: 3,
  lastIndex: 12,
  commitIndex: 12,
  appliedIndex: 12,
  epoch: 4 as Epoch,
  horizon: 0 as Epoch,
  version: '0.3.0',
  unsettled: 0,
  underway: 4,
  hazardous: 0,
  inDoubt: [],
  withHazards: [],
  troubles: [],
  voters: ['n1', 'n2', 'n3'],
  learners: [],
}

const observed = (...reports: readonly (Partial<StatusReport> | number | undefined)[]): Observation => ({
  atMs: nowMs,
  ...noServices,
  activity: {
    periodMs: 15_000,
    periods: [],
    participants: [],
    locks: [],
    recent: { total: 1, failed: 0 },
    total: { logged: 1, onePhase: 0, readOnly: 0, inDoubt: 0, aborts: [] },
  },
  replicas: reports.map((overrides, index) => {
    const replica = `n${index + 1}`
    const base = { replica, isLearner: false }
    if (overrides === undefined) return base
    if (typeof overrides === 'number') return { ...base, silentMs: overrides }
    const role = index === 0 ? 'leader' : 'follower'
    return { ...base, report: { ...leader, replica, role, underway: index === 0 ? 4 : 0, ...overrides } }
  }),
})

const instance = makeToken<InstanceId>(new Uint8Array(12))

/** Both services answer the health check, and report no problem. */
export const runningServices: Pick<Observation, 'instances' | 'survey'> = {
  instances: [orders, payments].map((participant) => {
    return { participant, instance, version: '0.3.0', prepared: 0, ageMs: 0, branches: { total: 0, failed: 0 } }
  }),
  survey: {
    ...noServices.survey,
    known: 2,
    services: [orders, payments].map((participant) => {
      return { participant, reporting: 1, silent: 0, isConnected: true, isRetired: false }
    }),
  },
}

const waiting = (number: number, ageMs: number): InDoubt => ({
  id: id(number),
  outcome: 'committed',
  decidedAtMs: nowMs - ageMs,
  waitingFor: [payments],
  hazards: [],
})

const withHazard: InDoubt = {
  ...waiting(1, 11 * minute),
  about: 'order 4711',
  waitingFor: [orders],
  hazards: [{ participant: orders, kind: 'effects-lost', note: 'found: nothing' }],
}

/** Calls of which one has failed, with a reason that looks like markup. */
const calls: ObservedCalls = {
  participant: 'orders',
  failed: 1,
  calls: [
    {
      key: `${id(1)}.1`,
      operation: 'mailer.send',
      state: 'failed',
      reason: 'unknown address <b onclick=alert(1)>ann@example.com</b>',
    },
  ],
}

const disk = 'could not extend file "base/16384/2619": No space left on device'

/** States of a group that an operator may encounter. The texts of `diagnose` were written for these. */
export const situations = {
  well: observed({}, {}, {}),
  'no majority': observed({ role: 'pre-candidate' }, 2 * minute, 130 * minute),
  'no leader': { ...observed({ role: 'candidate' }, {}, {}), leaderlessMs: 20_000 },
  'one replica down': observed({}, {}, 6 * minute),
  'NATS away': {
    ...observed(undefined, undefined, undefined),
    unreachable: {
      why: 'The connection to NATS at tls://nats.example.com is lost. Check that a server is running there.',
      forMs: 2 * minute,
      lostNats: 'tls://nats.example.com',
    },
  },
  'a service down': observed(
    { unsettled: 3, inDoubt: [1, 2, 3].map((each) => waiting(each, 2 * minute - each)) },
    {},
    {},
  ),
  'a hazard': observed({ unsettled: 1, hazardous: 1, withHazards: [withHazard], inDoubt: [withHazard] }, {}, {}),
  'a full disk': observed(
    {
      unsettled: 12,
      inDoubt: Array.from({ length: 12 }, (_, index) => waiting(index, 4 * minute)),
      troubles: Array.from({ length: 12 }, (_, index) => ({
        id: id(index),
        participant: payments,
        kind: 'failing' as const,
        code: 'disk-full' as const,
        note: disk,
        ageMs: 4 * minute - index,
      })),
    },
    {},
    {},
  ),
  'another database': observed(
    {
      refusedStores: [
        { participant: payments, known: 'payments at db1:5432', found: 'payments at db7:5432', ageMs: 3 * minute },
      ],
    },
    {},
    {},
  ),
  '200,000 in doubt': observed(
    {
      unsettled: 200_000,
      inDoubt: Array.from({ length: 50 }, (_, index) => waiting(index, 94 * minute)),
      awaited: [
        { participant: payments, count: 200_000, oldestMs: 94 * minute, heardMs: 95 * minute, nextTryMs: 1_000 },
      ],
    },
    {},
    {},
  ),
  'a failed call': { ...observed({}, {}, {}), calls: [calls] },
  'several at once': observed(
    { unsettled: 2, hazardous: 1, withHazards: [withHazard], inDoubt: [withHazard, waiting(2, 2 * minute)] },
    {},
    6 * minute,
  ),
} satisfies Readonly<Record<string, Observation>>
