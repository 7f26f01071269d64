// packed.test.ts checks that the packed files are in strict mode.
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build, type Plugin } from 'rolldown'
import { expect, test } from 'vitest'

const require = createRequire(import.meta.url)
const { strictMode }: { strictMode: Plugin } = require('../../../packages/entries/strict-mode.mjs')

const isStrict = 'function () { return this === undefined }'

/** Bundles a library in the way of the package, and returns whether it then runs in strict mode. */
async function isStrictInBundle(name: string, code: string): Promise<boolean> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-strict-'))
  const [input, file] = [join(folder.path, 'entry.mjs'), join(folder.path, 'bundle.cjs')]
  writeFileSync(join(folder.path, name), code)
  writeFileSync(input, `export { isStrict } from './${name}'`)
  await build({ input, plugins: [strictMode], output: { file, format: 'cjs', banner: () => 'void process.pid' } })
  return require(file).isStrict.call(undefined)
}

test.each([
  ['library.mjs', `export const isStrict = ${isStrict}`],
  ['library.cjs', `// A comment.\n'use strict'\nexports.isStrict = ${isStrict}`],
])('a strict %s stays strict in the bundle', async (name, code) => {
  expect(await isStrictInBundle(name, code)).toBe(true)
})

test('the build fails for a library that the bundle would make strict', async () => {
  const code = `exports.isStrict = ${isStrict}\nexports.other = function () { 'use strict' }`
  await expect(isStrictInBundle('library.cjs', code)).rejects.toThrow('library.cjs is not in strict mode')
})
