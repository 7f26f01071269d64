import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import manifest from 'verdict/package.json' with { type: 'json' }
import { expect, test } from 'vitest'

const folder = join(import.meta.dirname, 'names')

test('every entry of the package is there', () => {
  const entries = readdirSync(folder).map((file) => `./${file.replace('.ts', '').replace('-', '/')}`)
  expect(Object.keys(manifest.exports)).toEqual(
    expect.arrayContaining(['.', './bin', './cli/replica', './package.json']),
  )
  expect(Object.keys(manifest.exports)).toEqual(
    expect.arrayContaining(entries.filter((entry) => entry !== './verdict')),
  )
})

// The compiler sees that the types are there.
test.each(readdirSync(folder))('every name of %s is there', async (file) => {
  const names: object = await import(join(folder, file))
  expect(Object.entries(names).filter(([, value]) => value === undefined)).toEqual([])
})
