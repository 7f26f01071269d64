import {
  answerSubject,
  branchOfLog,
  decodePacket,
  decodeValue,
  describeError,
  digestOf,
  type Epoch,
  encodePacket,
  encodePayload,
  encodeValue,
  groupId,
  groupName,
  type InstanceId,
  isOfLog,
  type Mark,
  type Message,
  makeId,
  makeIncarnation,
  makeToken,
  maxPermits,
  maxSettingBytes,
  namespace,
  noBranches,
  operationsHash,
  ownerName,
  ownerOf,
  type Permissions,
  ProtocolError,
  packSteps,
  participantName,
  permissionsOf,
  placeOf,
  protocolErrors,
  readPlace,
  readRecalled,
  readSteps,
  reasonCodes,
  reservedOperations,
  type Step,
  sealList,
  senderOf,
  subjects,
  type Token,
  theLog,
} from 'verdict/protocol'
import { labels, metrics, spanAttributes, spanEvents, spanNames } from 'verdict/protocol/telemetry'
import { expect, test } from 'vitest'

const bytes = (seed: number): Uint8Array => new Uint8Array(12).fill(seed)
const [group, owner, payments] = [groupName('main'), ownerName('checkout'), participantName('payments')]
const incarnation = makeIncarnation(bytes(1))
const id = makeId({ group, incarnation, epoch: 7 as Epoch, owner, mark: 'once' }, bytes(2))
const groupOfAll = groupId(group, incarnation)
const under = subjects(namespace('town'))

test('places have a kind and a name', () => {
  const place = placeOf('lock', 'stock/recount')
  expect([place, readPlace(place)]).toEqual(['lock/stock/recount', { kind: 'lock', name: 'stock/recount' }])
  expect(() => placeOf('setting', 'a b')).toThrow(ProtocolError)
  expect([maxPermits, maxSettingBytes]).toEqual([1_024, 60 * 1_024])
  expect([ownerOf(id), noBranches]).toEqual([owner, []])
})

test('steps are bound by a branch that stands for the log', () => {
  const steps: readonly Step[] = [
    { kind: 'hold', place: placeOf('lock', 'stock'), token: 5 as Mark },
    { kind: 'expect', place: placeOf('setting', 'rate'), revision: 3 as Mark },
    { kind: 'put', place: placeOf('setting', 'rate'), value: encodePayload(1, 'it') },
    { kind: 'drop', place: placeOf('setting', 'old') },
  ]
  const packed = packSteps(steps)
  expect(readSteps(packed)).toEqual(steps)
  const bound = branchOfLog('oneShot', packed)
  expect([isOfLog(bound), bound.participant]).toEqual([true, theLog])
  expect(bound).toMatchObject({ operations: operationsHash(packed) })
  const called = {
    kind: 'called',
    participant: payments,
    instance: makeToken<InstanceId>(bytes(3)),
    token: makeToken<Token>(bytes(4)),
    calls: 1,
  } as const
  const list = sealList([called, branchOfLog('called', packed)])
  const message: Message = {
    type: 'commit',
    id,
    list,
    digest: digestOf(id, list),
    leftMs: 1,
    steps: packed,
    wait: 'applied',
  }
  expect(decodePacket(encodePacket({ request: 1, message }))).toEqual({ request: 1, message })
})

test('requests of coordination and for operators travel as they are', () => {
  const place = placeOf('lock', 'stock')
  const messages: readonly Message[] = [
    { type: 'enter', ttlMs: 10_000, process: '17 on host' },
    { type: 'act', session: 1 as Mark, n: 1, deeds: [{ kind: 'claim', place, permits: 1, quick: true }] },
    { type: 'stay', session: 1 as Mark, leaves: true },
    { type: 'await', place, token: 2 as Mark, now: true },
    { type: 'view', place, known: 3 as Mark },
    { type: 'survey', kind: 'lock' },
    { type: 'dismiss', place, token: 2 as Mark, by: 'alice', because: 'it hangs' },
    { type: 'reconfigure', change: 'add', replica: 'n2-4kq7xzd' },
    { type: 'move', participant: payments },
  ]
  for (const message of messages)
    expect(decodePacket(encodePacket({ request: 9, message }))).toEqual({ request: 9, message })
})

test('values come back as they were', () => {
  const value = {
    list: [undefined, null],
    at: new Date(5),
    map: new Map([['a', 1n]]),
    set: new Set([1]),
    bytes: Buffer.from('x'),
  }
  expect(decodeValue(encodeValue(value))).toEqual(value)
  expect(() => encodeValue({ run: () => 1 })).toThrow(/run/)
})

test('each role has its subjects', () => {
  const roles = [
    { kind: 'replica', group: groupOfAll, replica: 'n1' },
    { kind: 'participant', participant: payments },
    { kind: 'client', owner },
    { kind: 'tool', owner },
    { kind: 'operator', owner },
  ] as const
  for (const role of roles) {
    const { publish, subscribe, holder }: Permissions = permissionsOf(role, namespace('town'))
    expect([holder.length > 0, [...publish, ...subscribe].every((subject) => subject.startsWith('town.v1.'))]).toEqual([
      true,
      true,
    ])
  }
  expect([under.recall(payments), under.standingInstance(payments, makeToken<InstanceId>(bytes(3)))]).toEqual([
    'town.v1.store.payments.groups',
    `town.v1.store.payments.${makeToken(bytes(3))}`,
  ])
  const inbox = under.inbox(owner, makeToken(bytes(5)))
  expect(senderOf(answerSubject(inbox, { kind: 'participant', participant: payments }))).toEqual(
    expect.stringContaining('payments'),
  )
  expect(readRecalled(under.recall(payments))).toBe(payments)
  expect([reservedOperations.size > 0, describeError(new Error('a fault'))]).toEqual([
    true,
    expect.stringContaining('a fault'),
  ])
})

test('codes of errors and reasons stay', () => {
  expect(Object.keys(protocolErrors)).toEqual(
    expect.arrayContaining([
      ...['bad-name', 'bad-id', 'bad-list', 'bad-payload', 'payload-too-large', 'malformed-message'],
      'unsupported-version',
    ]),
  )
  expect(Object.values(reasonCodes)).toEqual(
    expect.arrayContaining([
      ...['client-aborted', 'operator-aborted', 'budget-spent', 'unknown-branch', 'conflict', 'instance-gone'],
      ...['unreachable', 'list-lost', 'operation-failed', 'unknown-operation', 'invalid-input', 'lock-timeout'],
      ...['deadlock', 'not-serializable', 'resource-refused', 'overloaded', 'draining', 'nested-call', 'future-epoch'],
      ...['expired', 'lease-lost', 'setting-changed', 'steps-lost'],
    ]),
  )
})

test('dashboards find metrics and spans under their names', () => {
  expect(Object.values(metrics).map(({ name }) => name)).toEqual(
    expect.arrayContaining([
      'verdict.client.transaction.duration',
      'rpc.client.call.duration',
      'verdict.client.requests.waiting',
      'verdict.coordinator.commit.duration',
      'verdict.coordinator.decisions',
      'verdict.coordinator.votes',
      'verdict.coordinator.hazards',
      'verdict.coordinator.underway',
      'verdict.coordinator.in_doubt',
      'verdict.coordinator.in_doubt.age',
      'verdict.coordinator.hazards.open',
      'verdict.coordinator.troubles',
      'verdict.coordinator.sessions',
      'verdict.coordinator.claims',
      'rpc.server.call.duration',
      'verdict.participant.votes',
      'verdict.participant.prepare.duration',
      'verdict.participant.apply.duration',
      'verdict.participant.lone.duration',
      'verdict.participant.endings',
      'verdict.participant.branches',
      'verdict.participant.in_doubt',
      'verdict.participant.in_doubt.age',
      'verdict.participant.troubles',
      'verdict.limit.refusals',
      'verdict.messages.unusable',
    ]),
  )
  expect(spanNames).toMatchObject({
    transaction: 'transaction',
    hold: 'hold',
    votes: 'votes',
    decide: 'decide',
    takeUp: 'take up',
  })
  expect(spanEvents).toMatchObject({ resent: 'resent', repeated: 'repeated' })
  expect(spanAttributes).toMatchObject({
    transaction: 'verdict.transaction.id',
    place: 'verdict.place',
    token: 'verdict.token',
  })
  expect(labels).toMatchObject({ outcome: 'verdict.outcome', path: 'verdict.path', sender: 'verdict.sender' })
})
