import type { Command } from '@verdict/coordinator/internal'
import { newestFormat } from '@verdict/coordinator/internal'
import {
  type Decision,
  encodePayload,
  type Key,
  logParticipant,
  makeKey,
  noBranches,
  type OwnerName,
  ownerName,
  type Payload,
  type Revision,
} from '@verdict/protocol'
import {
  abortWithoutVotes,
  calledList,
  decision,
  id,
  owner,
  p,
  q,
  s,
  token,
} from '../../../packages/coordinator/test/samples.ts'
import { everyKind } from './samples.ts'

// What a group has in its state while it works: sessions with claims, settings, records of each form, marks of what was
// forgotten. The log of a replica that is killed with it is recorded, and later releases go on with what was held.

/** The number of epochs for which records are retained. */
const keptEpochs = 3
/** The epoch after all `advance` below. */
const now = 8

export const lock: Key = makeKey('lock', 'stock/recount')
const permits: Key = makeKey('lock', 'printer')
const election: Key = makeKey('election', 'billing/run')
const service: Key = makeKey('service', 'render')
export const rate: Key = makeKey('setting', 'rate')
const dropped: Key = makeKey('setting', 'dropped')
const billing: OwnerName = ownerName('billing')

/** Sessions and tokens are the clock of the command, or one more than the last where several are made at once. */
export const [holder, waiter]: [Revision, Revision] = [1_000 as Revision, 1_001 as Revision]
/** The claim of `holder` on the lock, and the one of `waiter` behind it. */
export const [held, waiting]: [Revision, Revision] = [2_000 as Revision, 3_000 as Revision]
/** The last change of `rate`. */
export const rateRevision: Revision = 5_000 as Revision

const resolution = { by: 'alice', as: owner, because: 'mended by hand', atMs: 1 }
const operator = { kind: 'operator', by: 'alice', as: owner } as const

function payload(value: unknown): Payload {
  return encodePayload(value, 'A value')
}

function decide(decided: Decision): Command {
  return { kind: 'decide', decision: decided }
}

function repeated(command: Command, times: number): readonly Command[] {
  return Array.from({ length: times }, () => command)
}

/** A decision whose list has a branch for the log. */
function underSteps(number: number): Decision {
  const called = decision(id(number, { epoch: now }), 'committed')
  return {
    ...called,
    branches: [...called.branches, { participant: logParticipant, vote: 'read-only', token: token(p) }],
  }
}

const forgettingAndRecords: readonly Command[] = [
  { kind: 'upgrade', to: newestFormat },
  decide(decision(id(1), 'committed')),
  { kind: 'settled', ids: [id(1)] },
  // Forgets the first record, and keeps in mind whose commit it was.
  ...repeated({ kind: 'advance', keptEpochs }, 3),
  // Both participants have committed before, so this abort is retained for them.
  decide(abortWithoutVotes(id(2, { epoch: 3 }))),
  ...repeated({ kind: 'advance', keptEpochs }, 4),
  { kind: 'release', id: id(1), participant: p, resolution },
  // With kept ids: with one branch and decided late, without any branch, and aborted by an operator before the
  // first request.
  decide(decision(id(3, { epoch: 6, mark: 'kept' }), 'committed', calledList(p))),
  decide(decision(id(4, { epoch: now, mark: 'kept' }), 'committed', noBranches)),
  decide({ ...decision(id(5, { epoch: now, mark: 'kept' }), 'aborted', noBranches), actor: operator }),
  decide({
    ...decision(id(6, { epoch: now }), 'committed'),
    branches: [
      { participant: p, vote: 'prepared', token: token(p), locksOnly: true, unchanged: true },
      { participant: q, vote: 'prepared', token: token(q) },
    ],
  }),
  decide({
    ...decision(id(7, { epoch: now }), 'aborted', calledList(p, q, s)),
    reason: {
      code: 'lock-timeout',
      message: 'Held for too long.',
      retryable: true,
      status: 423,
      participant: q,
      operation: 'debit',
      heldBy: [
        { what: 'account', mode: 'update', transaction: id(6, { epoch: now }) },
        { what: 'stock', other: 'psql' },
      ],
    },
  }),
  { kind: 'hazard', id: id(6, { epoch: now }), participant: p, hazard: 'other-branch-prepared', note: 'seen' },
  { kind: 'hazard', id: id(6, { epoch: now }), participant: q, hazard: 'effects-lost', note: 'seen' },
  {
    kind: 'resolve',
    id: id(6, { epoch: now }),
    participant: q,
    resolution,
    kinds: ['effects-lost'],
    isGone: true,
  },
  { kind: 'ended', id: id(6, { epoch: now }), participant: p },
  { kind: 'hazard', id: id(7, { epoch: now }), participant: q, hazard: 'aborted-met-committed', note: 'seen' },
  { kind: 'heard', ids: [id(7, { epoch: now })] },
  { kind: 'stand', participant: p, store: { mark: token(p), text: 'the store of p' } },
  { kind: 'stand', participant: q, store: { mark: token(q), text: 'the store of q' } },
  { kind: 'leave', participant: p, from: token(p), resolution },
  // A move that was completed and then taken back, so the second store counts as left.
  { kind: 'leave', participant: q, from: token(q), resolution },
  { kind: 'stand', participant: q, store: { mark: token(q, 2), text: 'the second store of q' } },
  { kind: 'return', participant: q, from: token(q, 2), to: token(q), resolution },
]

const coordination: readonly Command[] = [
  { kind: 'enter', owner, inbox: 'verdict.v1.ans.checkout.x', ttlMs: 10_000, process: '17 on host', clockUs: holder },
  { kind: 'enter', owner: billing, inbox: 'verdict.v1.ans.billing.y', ttlMs: 600_000, clockUs: waiter },
  {
    kind: 'act',
    session: holder,
    n: 1,
    clockUs: held,
    deeds: [
      { kind: 'claim', place: lock, permits: 1 },
      { kind: 'claim', place: election, permits: 1, value: payload('here') },
      { kind: 'claim', place: service, permits: 1_024, value: payload(everyKind) },
      { kind: 'claim', place: permits, permits: 3 },
      { kind: 'set', place: rate, value: payload(7) },
      { kind: 'set', place: dropped, value: payload('old') },
    ],
  },
  {
    kind: 'act',
    session: waiter,
    n: 1,
    clockUs: waiting,
    deeds: [
      { kind: 'claim', place: lock, permits: 1, quick: true },
      { kind: 'claim', place: permits, permits: 3 },
      { kind: 'claim', place: permits, permits: 2 }, // refused
      { kind: 'set', place: rate, value: payload(8), expect: 1 as Revision }, // refused
      { kind: 'claim', place: service, permits: 1_024, value: payload('there') },
    ],
  },
  {
    kind: 'act',
    session: waiter,
    n: 2,
    clockUs: 4_000,
    deeds: [{ kind: 'tell', place: service, token: 3_002 as Revision, value: payload('elsewhere') }],
  },
  // Committed under the lock, and not settled: the next holder waits for that, too.
  {
    kind: 'decideUnder',
    decision: underSteps(8),
    clockUs: rateRevision,
    steps: [
      { kind: 'hold', place: lock, token: held },
      { kind: 'put', place: rate, value: payload(everyKind) },
      { kind: 'drop', place: dropped },
    ],
  },
  // Aborted, since the setting has changed.
  {
    kind: 'decideUnder',
    decision: underSteps(9),
    clockUs: 6_000,
    steps: [{ kind: 'expect', place: rate, revision: 1 as Revision }],
  },
]

/** A command that changes nothing. After two of them, a small write goes to the redo log beside the store. */
const idle: Command = { kind: 'settled', ids: [id(1)] }

/** Applied and written into the store before the end. */
export const beforeTheEnd: readonly Command[] = [...forgettingAndRecords, ...coordination, idle, idle]

/** Acknowledged together, right before the replica is killed: they are in its redo log alone. */
export const atTheEnd: readonly Command[] = [
  decide(decision(id(10, { epoch: now }), 'committed')),
  {
    kind: 'act',
    session: holder,
    n: 2,
    clockUs: 7_000,
    deeds: [{ kind: 'claim', place: makeKey('lock', 'late'), permits: 1 }],
  },
]
