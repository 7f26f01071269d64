import { expect, test } from 'vitest'
import { importsOf, type Source, sources, withoutComments } from './sources.ts'

// Event in, effects out: these files know no disk, network, clock, chance or log.
const cores = '{packages/protocol/src/{model,messages,wire,outbox},packages/*/src/**/core}/**/*.ts'

// The same bytes give the same digest and checksum, anywhere and at any time; and a value is of the same kind.
const hash = "import { hash } from 'node:crypto'"
const checksum = "import { crc32 } from 'node:zlib'"
const kinds = "import { types } from 'node:util'"
const ambient =
  /\b(Date\.now|new Date(?!\([^)])|Math\.random|performance\.|process\.|crypto\.|randomUUID|(set|clear)(Timeout|Interval|Immediate)|queueMicrotask|fetch\(|console\.|await |async )/

/** What keeps this file from being a pure core, if anything. */
function impurity({ text }: Source): string | undefined {
  const code = withoutComments(text).replace(hash, '').replace(checksum, '').replace(kinds, '')
  const shell = importsOf(code).find((from) => !/^(\.{1,2}\/|@verdict\/|(croner|msgpackr|zod)$)/.test(from))
  const withoutTexts = code.replaceAll(/'[^'\n]*'/g, "''")
  return shell ?? ambient.exec(withoutTexts)?.[0].trim()
}

test('what decides is pure', () => {
  const found = sources(cores).map((source) => ({ path: source.path, impurity: impurity(source) }))
  expect(found.length).toBeGreaterThan(50)
  expect(found.filter((source) => source.impurity)).toEqual([])
})

test.each([
  ["import { readFileSync } from 'node:fs'", 'node:fs'],
  ["import { open } from 'lmdb'", 'lmdb'],
  ["import { randomBytes } from 'node:crypto'", 'node:crypto'],
  ['const now = Date.now()', 'Date.now'],
  ['const chosen = Math.random()', 'Math.random'],
  ['setTimeout(tick, 10)', 'setTimeout'],
  ['const answer = await ask()', 'await'],
  [`${hash}\n// not Date.now()`, undefined],
])('in %j the impurity is %j', (text, expected) => {
  expect(impurity({ path: 'packages/raft/src/core.ts', text })).toBe(expected)
})
