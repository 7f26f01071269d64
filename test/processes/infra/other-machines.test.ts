import { mkdirSync, mkdtempDisposableSync, readlinkSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { withoutMissingFiles } from '../../../infra/release/pack.ts'
import { linkLibraries } from '../../../infra/servers/postgres.ts'

test('a cached download of PostgreSQL gets the links that it lacks', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-download-'))
  const lib = join(folder.path, 'native', 'lib')
  mkdirSync(lib, { recursive: true })
  const names = ['libpq.so', 'libpq.so.5']
  const links = names.map((name) => ({ source: 'native/lib/libpq.so.5.18', target: `native/lib/${name}` }))
  writeFileSync(join(lib, '..', 'pg-symlinks.json'), JSON.stringify(links))
  symlinkSync('libpq.so.5.18', join(lib, 'libpq.so'))
  linkLibraries(folder.path)
  expect(names.map((name) => readlinkSync(join(lib, name)))).toEqual(['libpq.so.5.18', 'libpq.so.5.18'])
})

test('a packed page keeps its links if its path has the separators of Windows', () => {
  const text = '[Requirements](requirements)'
  expect(withoutMissingFiles('docs\\start\\page', text, (path) => path === 'docs/start/requirements')).toBe(text)
})
