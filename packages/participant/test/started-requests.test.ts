import type { Nonce, TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { maxStartedRequests, StartedRequests } from '../src/core/started-requests.ts'

const request = (id: number, nonce = 'first') => ({ id: `${id}` as TransactionId, nonce: nonce as Nonce })

test('H11: an instance calls no request new while an owner may wait for one that it has forgotten', () => {
  const started = new StartedRequests()
  for (let id = 0; id < maxStartedRequests; id += 1) started.add(request(id), 1_000)
  expect([started.isNew(request(0), 0), started.isNew(request(0, 'second'), 0)]).toEqual([false, true])
  started.add(request(maxStartedRequests), 5_000)
  expect(started.has(request(0))).toBe(false)
  expect([started.isNew(request(0), 1_000), started.isNew(request(-1), 1_001)]).toEqual([false, true])
})
