import { expect, test } from 'vitest'
import { findReplicas } from '../src/libraries/replicas.ts'

test('findReplicas finds each of up to 256 replicas that are picked at random', () => {
  for (const count of [1, 2, 3, 100, 255, 256])
    expect(findReplicas(() => Math.floor(Math.random() * count))).toHaveLength(count)
})

test('findReplicas returns if the function draws again to avoid a replica', () => {
  const pick = (): string => (Math.random() < 0.5 ? pick() : 'healthy')
  expect(findReplicas(pick)).toEqual(['healthy'])
})

test('findReplicas restores Math.random if the function throws', () => {
  const { random } = Math
  expect(findReplicas(() => expect.unreachable('no tenant'))).toEqual([])
  expect(Math.random).toBe(random)
})
