import { expect, test, vi } from 'vitest'
import { cachedByText } from '../src/branch/cached-by-text.ts'

test('a repeated text is read once', () => {
  const read = vi.fn((text: string) => text.length)
  expect(['a', 'bb', 'a', 'bb'].map(cachedByText(read))).toEqual([1, 2, 1, 2])
  expect(read).toHaveBeenCalledTimes(2)
})

test('the cache keeps neither long texts nor an unlimited number', () => {
  const read = vi.fn((text: string) => text)
  const long = 'x'.repeat(10_000)
  const texts = [long, long, ...Array.from({ length: 1_000 }, (_, index) => String(index)), '0']
  expect(texts.map(cachedByText(read))).toEqual(texts)
  expect(read).toHaveBeenCalledTimes(texts.length)
})
