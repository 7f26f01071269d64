import { mkdirSync, mkdtempDisposableSync, readlinkSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { describeTarball, withoutMissingFiles } from '../../../infra/release/pack.ts'
import { linkLibraries } from '../../../infra/servers/postgres.ts'
import { debianProgram } from '../../../infra/servers/programs.ts'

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

test('without apt, a missing program is not reported as a failed download', () => {
  using log = vi.spyOn(console, 'error')
  vi.stubEnv('PATH', '')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(() => debianProgram('absent', 'usr/bin/absent')).toThrow(/^There is no absent on PATH\.$/)
  expect(log).not.toHaveBeenCalled()
})

test('packing names the file to install, in quotes because its path may contain spaces', () => {
  expect(describeTarball('/my clone/verdict.tgz').match(/npm install.*/g)).toEqual([
    'npm install "/my clone/verdict.tgz"',
  ])
})
