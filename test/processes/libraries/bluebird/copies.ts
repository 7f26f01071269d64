import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type Bluebird from 'bluebird'
import { build } from 'rolldown'

const require = createRequire(import.meta.url)
const main = require.resolve('bluebird')

/** Loads a module that exports a new copy of Bluebird, as Sequelize 5 has one. Its path does not reveal that. */
export function exportedCopy(folder: string, name: string): typeof Bluebird {
  const file = join(folder, `${name}.cjs`)
  writeFileSync(file, `module.exports = require(${JSON.stringify(main)}).getNewLibraryCopy()`)
  return require(file)
}

/** Loads a minified bundle that has its own copy of Bluebird. */
export async function bundledCopy(folder: string): Promise<typeof Bluebird> {
  const [input, file] = [join(folder, 'service.cjs'), join(folder, 'bundle.cjs')]
  writeFileSync(input, `exports.copy = require(${JSON.stringify(main)})`)
  await build({ input, platform: 'node', logLevel: 'silent', output: { file, format: 'cjs', minify: true } })
  return require(file).copy
}
