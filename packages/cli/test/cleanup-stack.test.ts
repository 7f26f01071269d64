import { expect, test } from 'vitest'
import { CleanupStack } from '../src/snapshots/cleanup-stack.ts'

test('a cleanup runs all steps in reverse order, and reports one that fails', async () => {
  const stack = new CleanupStack()
  const done: string[] = []
  stack.defer(async () => void done.push('first'))
  stack.defer(() => Promise.reject(new Error('cannot close')))
  stack.defer(async () => void done.push('last'))
  await expect(stack[Symbol.asyncDispose]()).rejects.toThrow('cannot close')
  expect(done).toEqual(['last', 'first'])
})
