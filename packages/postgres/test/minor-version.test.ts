import { expect, test } from 'vitest'
import { adviseOnMinorVersion } from '../src/server/minor-version.ts'

test.each([
  [140013, '14.14'],
  [150008, '15.9'],
  [160004, '16.5'],
  [170000, '17.1'],
])('the doctor advises an update of PostgreSQL %i, and of no later release', (version, fixed) => {
  expect(adviseOnMinorVersion(version)).toEqual([expect.stringContaining(`Before ${fixed},`)])
  expect(adviseOnMinorVersion(version + 1)).toEqual([])
})

test('later major versions need no update', () => {
  expect(adviseOnMinorVersion(180000)).toEqual([])
})
