import * as verdict from 'verdict'
import { ClientError, LeaseLost, LeaseUnavailable, ParticipantError, SettingChanged, SettingInDoubt } from 'verdict'
import * as lmdb from 'verdict/lmdb'
import * as postgres from 'verdict/postgres'
import * as raft from 'verdict/raft'
import * as testing from 'verdict/testing'
import { afterAll, expect, test } from 'vitest'
import { Declarations } from '../../infra/reference-generator/declarations.ts'
import { homeOf, indexOf } from '../../infra/reference-generator/packages.ts'
import { writePages } from '../../infra/reference-generator/pages.ts'
import { sources, valueBehind } from './sources.ts'

const pages = new Map(sources('docs/**/*.{md,svg,json}').map(({ path, text }) => [path, text]))

test('pages have what `npm run reference` writes from the code', () => {
  for (const [path, text] of writePages()) {
    expect(sources(path)[0]?.text, `run \`npm run reference\`: ${path} is not what the code says`).toBe(text)
  }
})

const declarations = new Declarations()
afterAll(() => declarations[Symbol.dispose]())

/** Constants that are defaults, with the package that has them. */
test.each([
  ['ServiceOptions', 'leaseTtlMs', 'client', 'defaultLeaseTtlMs'],
  ['LockOptions', 'waitMs', 'client', 'defaultWaitMs'],
  ['TransactionOptions', 'budgetMs', 'client', 'defaultBudgetMs'],
  ['PostgresOptions', 'capacity', 'sql', 'defaultCapacity'],
  ['PostgresOptions', 'idleSessionMs', 'sql', 'defaultIdleMs'],
  ['MysqlOptions', 'capacity', 'sql', 'defaultCapacity'],
  ['MysqlOptions', 'idleSessionMs', 'sql', 'defaultIdleMs'],
  ['LmdbOptions', 'capacity', 'lmdb', 'defaultCapacity'],
  ['LmdbListOptions', 'limit', 'lmdb', 'maxListed'],
  ['CrashTest', 'budgetMs', 'testing', 'defaultBudgetMs'],
  ['SimulatedDatabaseOptions', 'maxPrepared', 'testing', 'defaultMaxPrepared'],
  ['SimulatedResourceOptions', 'capacity', 'testing', 'defaultCapacity'],
  ['SimulatedResourceOptions', 'rowTimeoutMs', 'testing', 'defaultRowTimeoutMs'],
])('the doc comment of %s.%s has the default of the code', (type, option, home, constant) => {
  const member = declarations.membersOf(indexOf(homeOf(type, declarations)), type).find(({ name }) => name === option)
  const written = member?.tags.get('default') ?? ''
  expect(written.split(/,? [a-z]/)[0]).toBe(valueBehind(`const ${constant} = `, home)?.toLocaleString('en'))
})

test('every error that a service can import is on the page of errors', () => {
  const classes = [verdict, lmdb, postgres, raft, testing].flatMap((module) => Object.entries(module))
  const errors = classes.filter(([, value]) => typeof value === 'function' && value.prototype instanceof Error)
  const text = pages.get('docs/reference/errors.md') ?? ''
  expect(errors.map(([name]) => name).filter((name) => !text.includes(`\`${name}\``))).toEqual([])
})

test('every code of a warning has a heading on the page of errors', () => {
  const codes = sources('packages/protocol/src/warning.ts').flatMap(
    ({ text }) => text.match(/VERDICT_\w+(?='$)/gm) ?? [],
  )
  const text = pages.get('docs/reference/errors.md') ?? ''
  expect(codes.length).toBeGreaterThan(0)
  expect(codes.filter((code) => !text.includes(`\n### \`${code}\`\n`))).toEqual([])
})

test('no two headings of the page of errors have the same text, so each has its own anchor', () => {
  const headings = pages.get('docs/reference/errors.md')?.match(/(?<=^#+ ).*/gm) ?? []
  expect(headings).toContain('`lease-lost` (`LeaseLost`)')
  expect(headings).toEqual([...new Set(headings)])
})

test('every code of a warning is one of `WarningCode`, and each of those is in use', () => {
  const texts = sources('packages/*/src/**/*.ts').map(({ text }) => text)
  const codes = (pattern: RegExp) => [...new Set(texts.flatMap((text) => text.match(pattern) ?? []))].toSorted()
  expect(codes(/(?<=code: ')VERDICT_\w+/g)).toEqual(codes(/(?<=^ {2}\| ')VERDICT_\w+/gm))
})

test('every warning links to its code on the page of errors', () => {
  const direct = sources('packages/*/src/**/*.ts').flatMap(
    ({ text }) => text.match(/process\.emitWarning\([\s\S]*?\)$/gm) ?? [],
  )
  const isLinked = (call: string): boolean =>
    call.includes('withLinkToCode(') || /errors\.md#(\w+)[\s\S]*code: '\1'/i.test(call)
  expect(direct.length).toBeGreaterThan(0)
  expect(
    direct.filter((call) => !isLinked(call)),
    'use `emitWarning` of the package protocol',
  ).toEqual([])
})

test.each([
  new ClientError('overloaded', new ClientError('closed', 'A quoted message.').message),
  new ParticipantError('bad-definition', 'A message.'),
  new LeaseLost({ name: 'report' }, 'it has expired'),
  new LeaseUnavailable('lock', 'report', 0, 'it is held'),
  new SettingChanged('rate'),
  new SettingInDoubt('rate'),
])('a $name has one link, to the section of its code', ({ name, code, message }) => {
  const page = sources('docs/reference/errors.md')[0]?.text ?? ''
  const isShared = page.includes(`### \`${code}\` (\`${name}\`)`)
  expect(page).toContain(`### \`${code}\``)
  expect(message.match(/(?<=errors\.md#)[\w-]+/g)).toEqual([isShared ? `${code}-${name.toLowerCase()}` : code])
})
