import { expect, test } from 'vitest'
import { mayCommitWrongly } from './known-cases.ts'
import { parse } from './notation.ts'

test('under startService, a wrong commit needs both the shape and the warning of a known case', () => {
  const code = 'branch at read-committed: note client(defaults.serializable(own(withdraw.statement)))'
  const known = parse(`local, pool at serializable, ${code}`)
  const warning = 'A transaction or statement inside the branch asks for the isolation serializable'
  expect(mayCommitWrongly(known, [warning], true)).toBe(true)
  expect(mayCommitWrongly(known, ['A query waited too long'], true)).toBe(false)
  expect(mayCommitWrongly(parse(`local, pool at repeatable-read, ${code}`), [warning], true)).toBe(false)
})

test('without startService, a wrong commit needs a warning', () => {
  const program = parse('local, pool at read-committed: add0')
  expect(mayCommitWrongly(program, ['A query waited too long'], false)).toBe(true)
  expect(mayCommitWrongly(program, [], false)).toBe(false)
})
