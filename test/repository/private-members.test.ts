import { expect, test } from 'vitest'
import { sources, withoutComments } from './sources.ts'

const textOf = (pattern: string): string =>
  sources(pattern)
    .map(({ text }) => text)
    .join('\n')
// The first section is compared with a real process, in test/processes/bystanders.
const page = textOf('docs/internals/private-members.md').replace(/^## What Verdict changes.*?(?=^## )/ms, '')
const code = sources('packages/*/src/**/*.ts')
  .map(({ text }) => withoutComments(text))
  .join('\n')

const list = textOf('test/repository/private-members.txt')
const listed = [...page.matchAll(/^\|[^|]*\|([^|]*)\|/gm), ...list.matchAll(/^[^#|\n]+\|([^|]*)\|/gm)]
  .flatMap(([, members = '']) => members.match(/`[^`]+`/g) ?? [])
  .flatMap((path) => path.match(/[\w$]+/g) ?? [])

/** Documented members, and strings that only look like members. */
const notPrivate = ['__brand', '__proto__', '__proto_', '_transform', '_read', '_leader', '_queue', '__typename']

test('every member with a leading underscore is listed', () => {
  const used = new Set(code.match(/(?<=[\w)\]?]\.|'|readonly )_+[a-z]\w+/g))
  expect(used).toContain('_pendingQueue')
  expect([...used].filter((name) => !listed.includes(name) && !notPrivate.includes(name))).toEqual([])
})

test('every listed member is still used', () => {
  const words = new Set(code.match(/[\w$]+/g))
  expect(listed.filter((name) => !words.has(name))).toEqual([])
})

test('users get the tested version of each dependency whose private members are used', () => {
  const { dependencies } = JSON.parse(textOf('package.json')) as { dependencies: Record<string, string> }
  const pinned = Object.entries(dependencies).filter(([name]) => page.includes(`\n| \`${name}\` |`))
  const catalog = textOf('pnpm-workspace.yaml').replaceAll("'", '')
  expect(pinned).not.toEqual([])
  for (const [name, version] of pinned) {
    expect(version).toMatch(/^\d+\.\d+\.\d+$/)
    expect(catalog).toContain(` ${name}: ${version}\n`)
  }
})
