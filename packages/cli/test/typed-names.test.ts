import { ownerName, participantName } from '@verdict/protocol'
import { callKey, deferredCallKey, passedKey } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { typedCallKey } from '../src/requests/typed-ids.ts'
import { id } from './samples.ts'

const sampleId = id(1)

test.each([
  callKey(sampleId, 1024),
  passedKey(callKey(sampleId, 1), ownerName('orders')),
  deferredCallKey(sampleId, participantName('orders'), 1),
  `${sampleId}.2026-01-01T03:00:00.000Z`,
])('the key %s is read as `verdict call list` shows it', (key) => {
  expect(typedCallKey(key)).toBe(key)
  expect(typedCallKey(` "${key}",\n`)).toBe(key)
  expect(typedCallKey(key.replace(sampleId, sampleId.toUpperCase()))).toBe(key)
})

test.each([sampleId, `${sampleId}.`, `${sampleId}.0`, `${sampleId}.first`])('%j is no key', (text) => {
  expect(() => typedCallKey(text)).toThrow('is not the key of a call')
})
