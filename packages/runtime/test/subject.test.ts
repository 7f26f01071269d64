import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { isFilter, isSubject, matches } from '../src/subject-syntax.ts'

const token = fc.constantFrom('a', 'b', 'A', 'a-b', '0')
const subject = fc.array(token, { minLength: 1, maxLength: 4 })
const filter = fc
  .tuple(fc.array(fc.oneof(token, fc.constant('*')), { maxLength: 4 }), fc.boolean())
  .map(([tokens, open]) => (open ? [...tokens, '>'] : tokens))
  .filter((tokens) => tokens.length > 0)

/** The rules of the NATS documentation as a regular expression. */
function pattern(tokens: readonly string[]): RegExp {
  const parts = tokens.map((each) => (each === '*' ? '[^.]+' : each === '>' ? '.+' : each))
  return new RegExp(`^${parts.join('\\.')}$`)
}

test('a filter matches the subjects that its wildcards stand for', async () => {
  await fc.assert(
    fc.property(filter, subject, (wanted, candidate) => {
      expect(matches(wanted, candidate)).toBe(pattern(wanted).test(candidate.join('.')))
    }),
    { numRuns: 2000 },
  )
})

test('every subject is a filter that matches itself', async () => {
  await fc.assert(
    fc.property(subject, (tokens) => {
      expect(isSubject(tokens.join('.'))).toBe(true)
      expect(isFilter(tokens.join('.'))).toBe(true)
      expect(matches(tokens, tokens)).toBe(true)
    }),
  )
})

test.each(['', '.', 'a.', '.a', 'a..b', 'a b', 'a\tb', 'a\r\n', 'x'.repeat(1025)])(
  '%j is neither a subject nor a filter',
  (candidate) => {
    expect([isSubject(candidate), isFilter(candidate)]).toEqual([false, false])
  },
)

test.each(['*', '>', 'a.*', '*.a', 'a.>', '*.>'])('%j is a filter and no subject', (candidate) => {
  expect([isSubject(candidate), isFilter(candidate)]).toEqual([false, true])
})

test.each(['>.a', 'a.>.b', 'a*', 'a.b>', '**'])(
  '%j is neither a subject nor a filter: a wildcard stands alone, ">" at the end',
  (candidate) => {
    expect([isSubject(candidate), isFilter(candidate)]).toEqual([false, false])
  },
)
