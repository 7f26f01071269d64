import { ROOT_CONTEXT, type SpanContext, TraceFlags, trace } from '@opentelemetry/api'
import {
  answerSubject,
  branchOf,
  checkList,
  cutReason,
  cutText,
  decodePacket,
  decodePayload,
  describeHolders,
  digestOf,
  type Epoch,
  encodePacket,
  encodePayload,
  forbidNested,
  groupId,
  groupName,
  groupOf,
  type InboxToken,
  type InstanceId,
  idsUpTo,
  isDigest,
  isInboxOf,
  isLone,
  isOpen,
  isToken,
  type Message,
  makeId,
  makeIncarnation,
  makeToken,
  maxBranches,
  maxBudgetMs,
  maxPayloadBytes,
  NestedCallError,
  namespace,
  operationScope,
  operationsHash,
  ownerName,
  ProtocolError,
  parseGroupId,
  parseId,
  participantName,
  protocolErrors,
  type Reason,
  readAnswerer,
  readControllingGroup,
  readGreetedGroup,
  readOwner,
  readVoter,
  reasonCodes,
  sealList,
  subjects,
  type Token,
  transactionId,
  WireError,
} from '@verdict/protocol'
import {
  BoundedLabel,
  codeLabel,
  contextOf,
  isRecorded,
  isSampled,
  linksTo,
  maxLabelValues,
  methodName,
  metrics,
  otherLabel,
  startPart,
  traceField,
} from '@verdict/protocol/telemetry'
import { expect, test } from 'vitest'

const bytes = (seed: number): Uint8Array => new Uint8Array(12).fill(seed)
const [group, owner] = [groupName('main'), ownerName('checkout')]
const incarnation = makeIncarnation(bytes(1))
const id = makeId({ group, incarnation, epoch: 7 as Epoch, owner, mark: 'once' }, bytes(2))
const [payments, orders] = [participantName('payments'), participantName('orders')]
const instance = makeToken<InstanceId>(bytes(3))
const token = makeToken<Token>(bytes(4))

test('ids, groups and names are read as they were made', () => {
  expect(parseId(id)).toMatchObject({ group, incarnation, epoch: 7, owner, mark: 'once' })
  expect(transactionId(id)).toBe(id)
  expect(groupOf(id)).toBe(groupId(group, incarnation))
  expect(parseGroupId(groupOf(id))).toEqual({ name: group, incarnation })
  expect([isToken(token), isToken('x')]).toEqual([true, false])
  expect(idsUpTo(groupOf(id), 7 as Epoch).some(({ after, before }) => after < id && id < before)).toBe(true)
  for (const wrong of [() => transactionId('x'), () => ownerName('A b'), () => namespace('a.b')]) {
    expect(wrong).toThrow(ProtocolError)
  }
  expect(Object.keys(protocolErrors)).toEqual(expect.arrayContaining(['bad-name', 'bad-id', 'payload-too-large']))
})

test('a sealed list has an order, a digest, and is lone when it has one branch', () => {
  const called = { kind: 'called', participant: payments, instance, token, calls: 2 } as const
  const list = sealList([called, { ...called, participant: orders }])
  expect(list.map(({ participant }) => participant)).toEqual([orders, payments])
  expect(checkList(list)).toBe(list)
  expect(branchOf(list, payments)).toEqual(called)
  expect(isDigest(digestOf(id, list))).toBe(true)
  expect([isLone(id, list), isLone(id, sealList([called]))]).toEqual([false, true])
  const operations = [{ name: 'charge', args: encodePayload({ cents: 1 }, 'it') }]
  const oneShot = { kind: 'oneShot', participant: payments, operations: operationsHash(operations) } as const
  expect(() => sealList([oneShot, { ...called, participant: orders }])).toThrow(ProtocolError)
})

test('data travels as it is, up to a limit', () => {
  const value = { text: 'ü', at: new Date(5), large: 2n ** 60n, none: null, list: [1, true] }
  expect(decodePayload(encodePayload(value, 'the value'), 'the value')).toEqual(value)
  expect(() => encodePayload(new Uint8Array(maxPayloadBytes + 1), 'it')).toThrow(
    expect.objectContaining({ code: 'payload-too-large', limit: 'maxPayloadBytes' }),
  )
  expect(() => encodePayload(new Map([[{}, 1]]), 'it')).toThrow(expect.objectContaining({ code: 'bad-payload' }))
  expect([maxBranches, maxBudgetMs]).toEqual([128, 1_200_000])
  const message: Message = { type: 'look', ids: [id] }
  const packet = encodePacket({ request: 9, message })
  expect(decodePacket(packet)).toEqual({ request: 9, message })
  packet[12] = 255
  expect(() => decodePacket(packet)).toThrow(WireError)
})

test('subjects say who speaks', () => {
  const all = subjects(namespace('town'))
  const inbox = all.inbox(owner, makeToken<InboxToken>(bytes(5)))
  expect(isInboxOf(inbox, namespace('town'), owner)).toBe(true)
  const answerer = { kind: 'replica', group: groupOf(id), replica: 'n1' } as const
  expect(readAnswerer(answerSubject(inbox, answerer))).toEqual(answerer)
  expect(readOwner(all.look(groupOf(id), owner))).toBe(owner)
  expect(readVoter(all.vote(groupOf(id), payments))).toBe(payments)
  expect(readControllingGroup(all.news(groupOf(id)))).toBe(groupOf(id))
  expect(readGreetedGroup(all.hello(group, owner))).toBe(group)
})

test('reasons are for people and programs; operations call nobody', () => {
  const reason: Reason = { code: reasonCodes.lockTimeout, message: 'x'.repeat(5_000), retryable: true }
  expect(cutReason(reason).message).toBe(cutText(reason.message))
  expect(describeHolders([{ what: 'account', transaction: id }])).toContain(id)
  expect(isOpen({ participant: payments, kind: 'effects-lost', note: '' })).toBe(true)
  forbidNested('A call')
  const nested = () =>
    operationScope.run({ participant: 'payments', operation: 'charge' }, () => forbidNested('A call'))
  expect(nested).toThrow(NestedCallError)
})

test('traces and metrics have their names and helpers', () => {
  const span: SpanContext = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), traceFlags: TraceFlags.SAMPLED }
  const { trace: field } = traceField(span)
  if (field === undefined) throw new Error('the span has no field')
  expect(isSampled(field)).toBe(true)
  const context = contextOf(field, ROOT_CONTEXT)
  expect(trace.getSpanContext(context)).toMatchObject({ traceId: span.traceId, spanId: span.spanId })
  expect(linksTo([field, undefined])).toHaveLength(1)
  expect(isRecorded(startPart(trace.getTracer('mine'), 'part', context))).toBe(true)
  const label = new BoundedLabel()
  const found = Array.from({ length: maxLabelValues + 1 }, (_, place) => label.label(`${place}`))
  expect([found[0], found.at(-1)]).toEqual(['0', otherLabel])
  expect([codeLabel('lock-timeout'), codeLabel('mine')]).toEqual(['lock-timeout', otherLabel])
  expect(methodName('payments', 'charge')).toBe('payments/charge')
  expect(metrics.clientTransaction.name).toBe('verdict.client.transaction.duration')
})
