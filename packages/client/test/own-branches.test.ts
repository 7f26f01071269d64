import { OpenWork } from '@verdict/context'
import { expect, test, vi } from 'vitest'
import { OwnBranches } from '../src/context/own-branches.ts'

// With real databases, a race decides whether the callback's error arrives before the victim's own report.
test.for([
  [['resource-refused', 'deadlock'], 'deadlock'],
  [['deadlock', 'resource-refused'], 'deadlock'],
  [[undefined, 'lock-timeout'], 'lock-timeout'],
] as const)('an error that two databases explain as %j gets the reason %s', ([codes, expected]) => {
  const own = new OwnBranches(() => Promise.resolve(), new OpenWork())
  const branches = codes.map((code) => ({ explain: () => code && { code } }))
  vi.spyOn(own, 'branches', 'get').mockReturnValue(branches as never)
  expect(own.explain(new Error('The statement was cancelled.'))?.code).toBe(expected)
})
