import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { loadedModules } from '../src/libraries/loaded-modules.ts'

test('loadedModules finds the copies of a package that are installed under an alias, and no other package', () => {
  const project = mkdtempSync(join(tmpdir(), 'verdict-modules-'))
  onTestFinished(() => rmSync(project, { recursive: true }))
  const installed = { driver: 'driver', 'old-driver': 'driver', '@shop/sql': 'driver', other: 'other', bare: undefined }
  for (const [alias, name] of Object.entries(installed)) {
    const folder = join(project, 'node_modules', alias)
    mkdirSync(join(folder, 'lib'), { recursive: true })
    if (name !== undefined) writeFileSync(join(folder, 'package.json'), JSON.stringify({ name }))
    writeFileSync(join(folder, 'lib/client.js'), `module.exports = '${alias}'`)
    createRequire(import.meta.url)(join(folder, 'lib/client.js'))
  }
  expect(loadedModules('driver/lib/client.js')).toEqual(['driver', 'old-driver', '@shop/sql'])
})
