// The recipes run only in the release check. This test notices at once if the manual and their tests drift apart.
import { expect, test } from 'vitest'
import { advice, block, blocksOf, file } from '../processes/recipes/harness/manual.ts'
import { sources } from './sources.ts'

const quotation = /\b(block|advice)\(\s*'([^']+)',\s*(['"])((?:\\.|(?!\3).)*)\3/g
const quotations = sources('test/processes/{recipes/**/*,install/test-runners.slow.test}.ts').flatMap(({ text }) =>
  [...text.matchAll(quotation)].map(([, kind, page = '', , literal = '']) => ({
    kind,
    page,
    text: literal.replaceAll('\\n', '\n').replaceAll(/\\(.)/g, '$1'),
  })),
)

const otherBlocks = file('test/processes/recipes/other-blocks.txt')
  .split('\n')
  .filter((line) => /^\w/.test(line))
  .map((line) => line.split(' | '))
  .map(([page = '', text = '', reason = '']) => ({ page, text, reason }))

test('the manual still gives the advice that the recipes test', () => {
  const quoted = quotations.filter(({ kind }) => kind === 'advice')
  expect(quoted.length).toBeGreaterThan(0)
  for (const { page, text } of quoted) expect.soft(() => advice(page, text)).not.toThrow()
})

test('each code block of the README and the guides runs under faults, or is listed with a reason', () => {
  const listed = [...quotations.filter(({ kind }) => kind === 'block'), ...otherBlocks.filter(({ reason }) => reason)]
  const known = new Set(listed.map(({ page, text }) => `${page}\n${block(page, text)}`))
  const all = sources('{README.md,docs/{start,guides}/*.md}').flatMap(({ path }) =>
    blocksOf(path).map((code) => `${path}\n${code}`),
  )
  expect(all.length).toBeGreaterThan(0)
  expect(
    all.filter((each) => !known.has(each)),
    'see test/processes/recipes/README.md',
  ).toEqual([])
})
