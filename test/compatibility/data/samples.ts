import { type Command, newestFormat } from '@verdict/coordinator/internal'
import type { BranchNote } from '@verdict/participant'
import {
  type Digest,
  digestOf,
  encodePayload,
  type GroupId,
  groupId,
  groupName,
  logParticipant,
  makeKey,
  type ParticipantName,
  parseGroupId,
  participantName,
  type Revision,
  type TraceContext,
} from '@verdict/protocol'
import type { ReplicaId } from '@verdict/raft'
import {
  calledList,
  decision,
  group,
  id,
  instance,
  owner,
  p,
  q,
  s,
  token,
} from '../../../packages/coordinator/test/samples.ts'

/** The only replica of the group that is recorded. */
export const replica: ReplicaId = 'n1' as ReplicaId

const trace: TraceContext = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`, tracestate: 'shop=1' }
const three = calledList(p, q, s)
const unsettled = [3, 4, 5, 6] as const
const resolution = { by: 'alice', as: owner, because: 'mended by hand', atMs: 1 }
const hazards = ['effects-lost', 'committed-met-aborted', 'other-branch-prepared', 'effects-lost'] as const

/** A value of every kind that comes back as it was. */
export const everyKind: Readonly<Record<string, unknown>> = {
  nothing: null,
  missing: undefined,
  flags: [true, false],
  numbers: [0, -1, 1.5, 2 ** 32, Number.MAX_SAFE_INTEGER, -0, Number.POSITIVE_INFINITY],
  texts: ['', '3 €', 'x'.repeat(300)],
  bigints: [90n, -1n, 2n ** 64n - 1n],
  dates: [new Date(0), new Date(1_700_000_000_123), new Date(-1)],
  bytes: Uint8Array.of(1, 2, 3),
  buffer: Buffer.from('bytes'),
  map: new Map<string, unknown>([['price', new Map([['cents', 1]])]]),
  set: new Set(['a', { b: [] }]),
}

/** Commands of every kind, in the order in which they are recorded; the compiler sees that none is missing. */
export const commands: { readonly [K in Command['kind']]: readonly Extract<Command, { kind: K }>[] } = {
  // From here on the others have their newest meaning.
  upgrade: [{ kind: 'upgrade', to: newestFormat }],
  decide: [
    { kind: 'decide', decision: decision(id(1), 'committed') },
    { kind: 'decide', decision: { ...decision(id(2), 'committed', three), trace } },
    ...unsettled.map((number) => ({ kind: 'decide', decision: decision(id(number), 'committed') }) as const),
    // With a kept id and one branch.
    { kind: 'decide', decision: decision(id(7, { mark: 'kept' }), 'committed', calledList(p)) },
    {
      kind: 'decide',
      decision: {
        ...decision(id(8), 'committed', three),
        branches: [
          { participant: p, vote: 'prepared', instance: instance(p), token: token(p) },
          { participant: q, vote: 'read-only', instance: instance(q), token: token(q) },
          { participant: s, vote: 'prepared', instance: instance(s), token: token(s) },
        ],
      },
    },
    { kind: 'decide', decision: { ...decision(id(9), 'aborted'), trace } },
    {
      kind: 'decide',
      decision: {
        ...decision(id(10), 'aborted'),
        branches: [
          { participant: p, vote: 'refused', instance: instance(p) },
          { participant: q, vote: 'unknown' },
        ],
        reason: { code: 'insufficient-funds', message: 'Zu wenig: 3 €.', retryable: false, participant: p },
      },
    },
    {
      kind: 'decide',
      decision: {
        ...decision(id(11), 'aborted'),
        branches: [{ participant: p, vote: 'unknown', token: token(p) }],
        actor: { kind: 'holder', participant: p },
        reason: { code: 'list-lost', message: 'Nobody knew the list.', retryable: true },
      },
    },
    // The first one stands.
    { kind: 'decide', decision: decision(id(1), 'aborted') },
  ],
  hazard: unsettled.map((number, index) => ({
    kind: 'hazard',
    id: id(number),
    participant: p,
    hazard: hazards[index] ?? 'effects-lost',
    note: `seen at ${number}`,
  })),
  // One with a hazard stays as it is.
  settled: [{ kind: 'settled', ids: [id(1), id(2), id(3), id(9)] }],
  heard: [{ kind: 'heard', ids: [id(11)] }],
  advance: [{ kind: 'advance', keptEpochs: 360 }],
  forget: [{ kind: 'forget' }],
  resolve: [{ kind: 'resolve', id: id(4), participant: p, resolution }],
  ended: [{ kind: 'ended', id: id(4), participant: p }],
  // Of a branch that the record does not name.
  release: [{ kind: 'release', id: id(1), participant: s, resolution }],
  stand: [
    { kind: 'stand', participant: p, store: { mark: token(p), text: 'the store of p' } },
    { kind: 'stand', participant: q, store: { mark: token(q), text: 'the store of q' } },
  ],
  return: [{ kind: 'return', participant: p, from: token(p), to: token(p), resolution }],
  leave: [{ kind: 'leave', participant: p, from: token(p), resolution }],
  enter: [{ kind: 'enter', owner, inbox: 'verdict.v1.ans.checkout.x', ttlMs: 10_000, clockUs: 1_000 }],
  act: [
    {
      kind: 'act',
      session: 1_000 as Revision,
      n: 1,
      deeds: [
        { kind: 'claim', place: makeKey('lock', 'stock/recount'), permits: 1 },
        { kind: 'claim', place: makeKey('service', 'render'), permits: 1_024, value: encodePayload('here', 'A value') },
        { kind: 'claim', place: makeKey('lock', 'other'), permits: 1 },
        { kind: 'set', place: makeKey('setting', 'rate'), value: encodePayload(7, 'A value') },
      ],
      clockUs: 2_000,
    },
  ],
  dismiss: [{ kind: 'dismiss', place: makeKey('lock', 'other'), token: 2_002 as Revision, resolution, clockUs: 3_000 }],
  decideUnder: [
    {
      kind: 'decideUnder',
      decision: {
        ...decision(id(21), 'committed'),
        branches: [{ participant: logParticipant, vote: 'read-only', token: token(p) }],
      },
      steps: [
        { kind: 'hold', place: makeKey('lock', 'stock/recount'), token: 2_000 as Revision },
        { kind: 'put', place: makeKey('setting', 'routing'), value: encodePayload({ shard: 'b' }, 'A value') },
      ],
      clockUs: 4_000,
    },
  ],
  end: [{ kind: 'end', sessions: [5 as Revision], clockUs: 5_000 }],
  restore: [{ kind: 'restore', skippedEpochs: 2 ** 20, keptEpochs: 360, rowsSinceMs: 1_700_000_000_000 }],
  recover: [{ kind: 'recover', decision: decision(id(20), 'committed') }],
}

/** A command that changes nothing, as many as fill a log so that its beginning is left to the space. */
export const filler: Command = { kind: 'settled', ids: [id(1)] }

/** A branch note with all optional fields. */
export function noteOf(
  number: number,
  participant: ParticipantName,
): Required<Omit<BranchNote, 'calls' | 'idempotencyKey'>> {
  const digest: Digest = digestOf(id(number), calledList(participant))
  return {
    id: id(number),
    digest,
    token: token(participant, number),
    results: [encodePayload({ balance: 90n, at: new Date(0) }, 'the result')],
    trace,
    serializable: true,
    othersMayLock: true,
  }
}

/** One that no recorded row is of. */
export const otherGroup: GroupId = groupId(groupName('other'), parseGroupId(group).incarnation)
export const inventory: ParticipantName = participantName('inventory')
export const payments: ParticipantName = participantName('payments')
