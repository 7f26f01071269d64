import { mkdirSync, mkdtempDisposableSync, readFileSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { applicationSdk, sdkInFolder } from '../src/sdk-source.ts'

const modules = join(import.meta.dirname, '..', 'node_modules')

afterEach(() => vi.restoreAllMocks())

test("an SDK in a separate folder replaces the application's once it is installed", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-sdk-'))
  vi.spyOn(applicationSdk, 'load').mockRejectedValue(new Error('too old'))
  const source = sdkInFolder(folder.path)
  mkdirSync(join(folder.path, 'node_modules'))
  await expect(source.load()).rejects.toThrow('too old')
  symlinkSync(join(modules, '@opentelemetry'), join(folder.path, 'node_modules', '@opentelemetry'), 'junction')
  expect(Object.values(await source.load())).not.toContain(undefined)
})

test('the command for a separate folder installs the tested versions', () => {
  const packages = [...sdkInFolder('telemetry').missing.matchAll(/ (@\S+)@(\S+)/g)]
  expect(packages).toHaveLength(3)
  for (const [, name = '', version] of packages)
    expect(readFileSync(join(modules, name, 'package.json'), 'utf8')).toContain(`"version": "${version}.`)
})
