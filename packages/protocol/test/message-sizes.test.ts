import {
  decodePacket,
  type Epoch,
  encodePacket,
  groupName,
  type Message,
  makeId,
  makeIncarnation,
  makeToken,
  maxPayloadBytes,
  ownerName,
} from '@verdict/protocol'
import { maxHttpBytes } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'

const random = new Uint8Array(12)
const incarnation = makeIncarnation(new Uint8Array(8))
const id = makeId(
  { group: groupName('main'), incarnation, epoch: 1 as Epoch, owner: ownerName('orders'), mark: 'once' },
  random,
)
const token = makeToken(random)
const reason = { code: 'http-409', message: 'Conflict.', retryable: false }

const call = (fields: object) => ({ type: 'call', id, nonce: token, n: 1, args: random, leftMs: 1_000, ...fields })
const via = (operation: string) => ({ operation: '(via)', via: { caller: 'stock', operation } })
const reply = (result: object) => ({ type: 'result', id, n: 1, instance: token, token, result })
const delegation = (fields: object) => reply({ kind: 'relay', k: 1, confirmed: 0, called: 'ledger', ...fields })
const delegated = (result: object) => ({ type: 'relayed', id, token, n: 1, k: 1, result })

type Case = readonly [what: string, limit: number, message: (bytes: Uint8Array) => object]

test.each<Case>([
  ['the arguments of a call', maxPayloadBytes, (args) => call({ operation: 'book', args })],
  ['the arguments of a delegated call', maxPayloadBytes, (args) => call({ ...via('book'), args })],
  [
    'the arguments of a delegated call that is sent as (http)',
    maxPayloadBytes,
    (args) => call({ ...via('book'), operation: '(http)', args }),
  ],
  ['the arguments in a delegation', maxPayloadBytes, (args) => delegation({ operation: 'book', args })],
  ['the metadata of an HTTP request', maxPayloadBytes, (metadata) => call({ operation: '(http)', metadata })],
  ['an HTTP request', maxHttpBytes, (args) => call({ operation: '(http)', args })],
  ['a delegated HTTP request', maxHttpBytes, (args) => call({ ...via('(http)'), args })],
  ['an HTTP request in a delegation', maxHttpBytes, (args) => delegation({ operation: '(http)', args })],
  ['an HTTP response', maxHttpBytes, (value) => reply({ kind: 'value', value })],
  ['an HTTP response in a refusal', maxHttpBytes, (response) => reply({ kind: 'refused', reason, response })],
  ['a delegated HTTP response', maxHttpBytes, (value) => delegated({ kind: 'value', value })],
  [
    'a delegated HTTP response in a refusal',
    maxHttpBytes,
    (response) => delegated({ kind: 'refused', reason, response }),
  ],
])('%s may have %i bytes, and no more', (_, limit, messageOf) => {
  const receive = (length: number) => () =>
    decodePacket(encodePacket({ request: 1, message: messageOf(new Uint8Array(length)) as Message }))
  expect(receive(limit)).not.toThrow()
  expect(receive(limit + 1)).toThrow(expect.objectContaining({ code: 'malformed-message' }))
})
