import { expect, test } from 'vitest'
import { sources } from './sources.ts'

// These forms only keep the formatter from giving each property or variable its own line.
const spreadLiteral = /\.\.\.\{\s/
const destructuredObject = /\b(const|let) \{[\w\s,]*\} = \{(?![^}]*\.\.\.)/
const destructuredArray = /\b(const|let) \[.*\] = \[(?!\.\.\.)(.*\])?( \/\/.*)?$/m

const exempt = /^test\/repository\/packing\./

function filesWith(form: RegExp, pattern: string): readonly string[] {
  return sources(pattern)
    .filter(({ path, text }) => !exempt.test(path) && form.test(text))
    .map(({ path }) => path)
}

test.each([
  [spreadLiteral, '...{ a, b },', '...(a && { a }),'],
  [destructuredObject, 'const { a, b } = { a: 1, b: 2 }', 'const { a } = { a: 1, ...given }'],
  [destructuredArray, 'const [a, b] = [1, 2]', 'const [a, b] = [1, 2].map(String)'],
])('%s finds %s, but not %s', (form, packed, useful) => {
  expect(packed).toMatch(form)
  expect(useful).not.toMatch(form)
})

test.each([spreadLiteral, destructuredObject])('no object is written only to be taken apart: %s', (form) => {
  expect(filesWith(form, '{packages,services,examples,infra,test}/**/*.ts')).toEqual([])
})

test('no package declares several variables through an array literal', () => {
  expect(filesWith(destructuredArray, 'packages/*/src/**/*.ts')).toEqual([])
})
