// The recipes run only in the release check. This test notices at once if the manual and their tests drift apart.
import { expect, test } from 'vitest'
import { advice, block, blocksOf, file } from '../processes/recipes/harness/manual.ts'
import { sources } from './sources.ts'

const quotation = /\b(block|excerpt|advice)\(\s*'([^']+)',\s*(['"])((?:\\.|(?!\3).)*)\3/g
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

const blocks = sources('{README.md,docs/{start,guides}/*.md}').flatMap(({ path }) =>
  blocksOf(path).map((code) => ({ page: path, code })),
)

/** The program from which a block is taken, if its first line names one. The program has its own tests. */
const programOf = (code: string): string | undefined => /^\/\/ ((?:examples|services)\/\S+)\n/.exec(code)?.[1]

/** The lines of an excerpt that the program does not have in this order. */
function strangeLines(excerpt: string, program: string): string[] {
  const linesOf = (text: string): string[] => text.split('\n').flatMap((line) => line.trim() || [])
  const lines = linesOf(program)
  let next = 0
  return linesOf(excerpt).filter((line) => {
    const found = lines.indexOf(line, next)
    if (found !== -1) next = found + 1
    return found === -1 && line !== '// …'
  })
}

test('a code block that names a program has only lines of that program, in their order', () => {
  expect(strangeLines('a\n// …\nc\nb\nd', 'a\n  b\n  c')).toEqual(['b', 'd'])
  const excerpts = blocks.flatMap(({ code }) => {
    const program = programOf(code)
    return program === undefined ? [] : [{ program, excerpt: code.slice(code.indexOf('\n')) }]
  })
  expect(excerpts.length).toBeGreaterThan(0)
  for (const { program, excerpt } of excerpts) expect.soft(strangeLines(excerpt, file(program)), program).toEqual([])
})

test('each code block of the README and the guides runs under faults, or is listed with a reason', () => {
  const listed = [...quotations.filter(({ kind }) => kind !== 'advice'), ...otherBlocks.filter(({ reason }) => reason)]
  const known = new Set(listed.map(({ page, text }) => `${page}\n${block(page, text)}`))
  const all = blocks.filter(({ code }) => !programOf(code)).map(({ page, code }) => `${page}\n${code}`)
  expect(all.length).toBeGreaterThan(0)
  expect(
    all.filter((each) => !known.has(each)),
    'see test/processes/recipes/README.md',
  ).toEqual([])
})
