import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const root = join(import.meta.dirname, '..', '..', '..')
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> }

/** What a command of package.json prints, run by this Node. */
async function printedBy(command: string): Promise<string> {
  const [, program = ''] = / node (.*)$/.exec(scripts[command] ?? '') ?? []
  return (await promisify(execFile)(process.execPath, program.split(' '), { cwd: root })).stdout
}

const [order, program, joining] = [...read('README.md').matchAll(/```ts\n([\s\S]*?)```/g)].map(
  ([, shown = '']) => shown,
)

test("the README's program is the one that `npm run first` runs, in fewer than 20 lines", () => {
  expect(program).toBe(read('infra/demo/first-transaction.ts'))
  expect(scripts['first']).toMatch(/ infra\/demo\/first-transaction\.ts$/)
  expect(program?.trimEnd().split('\n').length).toBeLessThan(20)
})

test('what it shows of services is what changes in those that join', () => {
  const after = (name: string): string =>
    read(`examples/express-and-nestjs/shop/${name}.patch`).replaceAll(/^[+ ] */gm, '')
  expect(after('stock')).toContain(joining?.replaceAll(/^ */gm, ''))
  expect(after('orders')).toContain(order?.replaceAll(/^ */gm, ''))
})

test('it fits on two screens', () => {
  expect(read('README.md').trimEnd().split('\n').length).toBeLessThanOrEqual(100)
})

test('it prints what its comment says', async () => {
  expect(await printedBy('first')).toBe('[ 30, 70 ]\n')
})

test('each command is in CONTRIBUTING.md, or in the list that `npm run lab` prints', async () => {
  const told = `${read('README.md')}${read('CONTRIBUTING.md')}${await printedBy('lab')}`
  const missing = Object.keys(scripts).filter((name) => !new RegExp(`npm (run )?(-s )?${name}(?![\\w:])`).test(told))
  expect(missing.filter((name) => !name.startsWith('check:') && name !== 'prepare')).toEqual([])
  const listed = [...(await printedBy('lab')).matchAll(/npm run (\S+)/g)].map(([, name = '']) => name)
  expect(listed.filter((name) => !(name in scripts))).toEqual([])
})
