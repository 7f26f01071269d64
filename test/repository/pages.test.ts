import { existsSync } from 'node:fs'
import { join, posix } from 'node:path'
import { expect, test } from 'vitest'
import { withoutMissingFiles } from '../../infra/release/pack.ts'
import { anchorsOf, withoutPrograms } from './anchors.ts'
import { type Source, sources } from './sources.ts'

const root = join(import.meta.dirname, '..', '..')

/** Links of a page to nothing. */
function deadLinks(page: Source, pages: ReadonlyMap<string, Source>): readonly string[] {
  const links = [...withoutPrograms(page.text).matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(([, link = '']) => link)
  return links.filter((link) => {
    const [file = '', anchor] = link.split('#')
    const path = file === '' ? page.path : posix.join(page.path, '..', file)
    const target = pages.get(path)
    if (anchor === undefined || target === undefined) return !existsSync(join(root, path))
    return !anchorsOf(target).has(anchor)
  })
}

/** Sources that a page names and that do not exist. A page may leave out folders, as in `client/transaction.ts`. */
function strangers(page: Source, paths: readonly string[]): readonly string[] {
  const named = withoutPrograms(page.text).matchAll(/`([\w./-]+\.ts|(?:packages|services|infra|test)\/[\w./-]+)`/g)
  return [...named].flatMap(([, name = '']) => {
    const steps = name.replaceAll('.', '\\.').split('/').filter(Boolean)
    const index = new RegExp(`(^|/)${steps.join('/(.*/)?')}(/|$)`)
    return paths.some((path) => index.test(path)) ? [] : [name]
  })
}

const pages = new Map(sources('**/*.md').map((page) => [page.path, page]))

test('each link of a page leads to a file, or to a heading, that is there', () => {
  const dead = [...pages.values()].flatMap((page) => deadLinks(page, pages).map((link) => `${page.path}: ${link}`))
  expect(dead).toEqual([])
})

test('each source that a page names is there', () => {
  const paths = sources('{packages,services,examples,infra,test}/**/*').map(({ path }) => path)
  const found = [...pages.values()].flatMap((page) => strangers(page, paths).map((name) => `${page.path}: ${name}`))
  expect(found).toEqual([])
})

test('each page of more than 3,000 words has a table of contents', () => {
  const long = sources('docs/*/*.md').filter(({ text }) => text.split(/\s+/).length > 3_000)
  const without = long.filter(({ text }) => !text.includes('<!-- reference: contents -->')).map(({ path }) => path)
  expect(long.length).toBeGreaterThan(0)
  expect(without, 'copy the part "contents" from another page, and run `npm run reference`').toEqual([])
})

test('a source that is gone is found', () => {
  const text = 'In `client/call.ts`, `call.ts`, `test/raft`; not in `core/call.ts`, `raft/call.ts`, `cal.ts`.'
  const paths = ['packages/client/src/requests/call.ts', 'test/raft/replica.ts']
  expect(strangers({ path: 'sample.md', text }, paths)).toEqual(['core/call.ts', 'raft/call.ts', 'cal.ts'])
})

test('a link to nothing is found', () => {
  const text = '# One\n[a](#one) [b](#two) [c](README.md) [d](docs/none.md) [e](https://opentelemetry.io)'
  expect(deadLinks({ path: 'sample.md', text }, new Map([['sample.md', { path: 'sample.md', text }]]))).toEqual([
    '#two',
    'docs/none.md',
  ])
})

test('a packed page names the files that only the repository has, and links to the others', () => {
  const text =
    '[guide](guide.md#limits) [one](../test/one.txt) [pack.ts](../infra/release/pack.ts#L1) `[a](b)`\n```\n[c](d)\n```'
  const packed = withoutMissingFiles('docs/sample.md', text, (path) => path === 'docs/guide.md')
  expect(packed).toBe(
    '[guide](guide.md#limits) one (`test/one.txt` in the repository) `infra/release/pack.ts` in the repository `[a](b)`\n```\n[c](d)\n```',
  )
})

/** Lines of prose that are too wide, although they have a space outside their links and code at which to break. */
function wideLines(text: string): string[] {
  const canBreak = (line: string): boolean =>
    /\S \p{L}/u.test(line.replaceAll(/^ *(?:[-*]|\d+\.) |`[^`]*`|\[[^\]]*\]/g, '_'))
  return text
    .replaceAll(/^ *```[\s\S]*?^ *```/gm, '')
    .split('\n')
    .filter((line) => line.length > 100 && !/^ *[|#<]|^\[[^\]]+\]: /.test(line) && canBreak(line))
}

test('prose is wrapped at 100 columns', () => {
  expect(wideLines('word '.repeat(21))).toHaveLength(1)
  expect([...pages.values()].flatMap(({ path, text }) => wideLines(text).map((line) => `${path}: ${line}`))).toEqual([])
})
