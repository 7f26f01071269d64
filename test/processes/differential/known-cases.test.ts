import { expect, test } from 'vitest'
import { isCausedByWrapper, mayCommitWrongly } from './known-cases.ts'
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

test('an old read view is a known regression only with a wrapper that logs, and with its message', () => {
  const code = 'survey transaction(guard.function withdraw.debitFirst)'
  const known = parse(`local, pool at repeatable-read, unawaited-log: ${code}`)
  const message = 'At REPEATABLE READ it gets the read view from the first read of the branch'
  expect(isCausedByWrapper(known, [message])).toBe(true)
  expect(isCausedByWrapper(known, [])).toBe(false)
  expect(isCausedByWrapper(parse(`local, pool at repeatable-read, ping: ${code}`), [message])).toBe(false)
})
