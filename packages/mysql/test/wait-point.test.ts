import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { sharedCommit } from '../src/server/wait-point.ts'

test('R13: votes share a commit only if it begins after them, and a failed commit does not fail the next', async () => {
  const commits: PromiseWithResolvers<string>[] = []
  const wait = sharedCommit(() => {
    const commit = Promise.withResolvers<string>()
    commits.push(commit)
    return commit.promise
  })
  const first = wait()
  await setImmediate()
  const later = [wait(), wait()]
  await setImmediate()
  expect(commits).toHaveLength(1)
  commits[0]?.reject(new Error('connection lost'))
  await expect(first).rejects.toThrow('connection lost')
  await setImmediate()
  commits[1]?.resolve('second')
  expect([await Promise.all(later), commits.length]).toEqual([['second', 'second'], 2])
})
