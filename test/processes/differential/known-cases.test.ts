import { expect, test } from 'vitest'
import { mayCommitWrongly } from './known-cases.ts'
import { parse } from './notation.ts'

test('a wrong commit needs both the shape and the warning of a known case', () => {
  const code = 'branch at read-committed: note client(defaults.serializable(own(withdraw.statement)))'
  const known = parse(`local, pool at serializable, ${code}`)
  const warning = 'A transaction or statement inside the branch asks for the isolation serializable'
  expect(mayCommitWrongly(known, [warning])).toBe(true)
  expect(mayCommitWrongly(known, ['A query waited too long'])).toBe(false)
  expect(mayCommitWrongly(parse(`local, pool at repeatable-read, ${code}`), [warning])).toBe(false)
})
