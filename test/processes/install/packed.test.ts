import { globSync, readFileSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { compileFunction } from 'node:vm'
import { build } from 'rolldown'
import manifest from 'verdict/package.json' with { type: 'json' }
import { expect, test } from 'vitest'
import { newProject, packVerdict } from './new-project.ts'
import { statusOfNewReplica } from './start-replica.ts'

/** Returns the packages that an entry point's declarations import, and that are not installed with Verdict. */
function missingTypes(entryFile: string): string[] {
  const files = new Set([entryFile])
  const missing = new Set<string>()
  for (const file of files) {
    const text = readFileSync(file.replace(/\.cjs$/, '.d.cts'), 'utf8').replaceAll(/\/\*[\s\S]*?\*\//g, '')
    for (const [, name = ''] of text.matchAll(/(?:from |import |import\()["']([^"']+)["']/g)) {
      const isInstalled =
        name.startsWith('node:') || name in manifest.dependencies || `@types/${name}` in manifest.dependencies
      if (name.startsWith('.')) files.add(join(dirname(file), name))
      else if (!isInstalled) missing.add(name)
    }
  }
  return [...missing].sort()
}

/** Any addition breaks the projects that lack the package and do not set `skipLibCheck`. */
const optionalTypes: Readonly<Record<string, readonly string[]>> = {
  './http': ['undici'],
  './mysql': ['mysql2', 'mysql2/promise'],
  './nestjs': ['@nestjs/common'],
}

/** Returns what a Node process with these arguments has loaded when it exits. */
async function loadedBy(user: ReturnType<typeof newProject>, ...args: string[]) {
  await user.run('node', '--require', './loaded.cjs', ...args)
  return JSON.parse(readFileSync(user.path('loaded.json'), 'utf8')) as Record<'packages' | 'sources', string[]>
}

function mebibytesIn(folder: string): number {
  return globSync('**', { cwd: folder }).reduce((sum, file) => sum + statSync(join(folder, file)).size, 0) / 2 ** 20
}

/** Checks that each file is in strict mode, and that Verdict's code stays so in the bundle of a service. */
async function expectStrictMode(user: ReturnType<typeof newProject>): Promise<void> {
  const files = globSync(user.path('node_modules/verdict/dist/**/*.cjs'))
  expect(files).not.toEqual([])
  for (const file of files) {
    const text = readFileSync(file, 'utf8').replace(/^#!.*/, '')
    expect(() => compileFunction(`${text}\n;with ({}) {}`), file).toThrow('Strict mode code may not include')
  }
  const output = { file: user.path('strict-bundle.cjs'), format: 'cjs', minify: true, codeSplitting: false } as const
  const external = ['bluebird', 'vitest']
  await build({ input: user.path('strict-mode.cjs'), platform: 'node', external, logLevel: 'silent', output })
  for (const program of ['./strict-mode.cjs', './strict-bundle.cjs']) {
    const printed = await user.run('node', '-e', `require('${program}').describeCalls().then(console.log)`)
    expect(printed, program).toBe('a has undefined, b has number\n')
  }
}

// install.slow.test.ts tries other installers, test runners and missing packages.
test('the packed file installs with npm, loads little, commits a transaction and starts a replica', async () => {
  using packed = packVerdict()
  using user = newProject()
  await user.run('npm', 'install', '--no-audit', '--no-fund', packed.tarball, 'zod', 'bluebird')
  for (const [entry, target] of Object.entries(manifest.exports)) {
    if (typeof target === 'string' || entry === './bin') continue
    const missing = missingTypes(user.path(join('node_modules/verdict', target.default)))
    expect(missing, `the types of ${entry}`).toEqual(optionalTypes[entry] ?? [])
  }
  const loaded = await loadedBy(user, '-e', "require('verdict')")
  expect(new Set(loaded.packages)).toEqual(new Set(['verdict', '@nats-io', '@opentelemetry', 'croner', 'tweetnacl']))
  expect(loaded.sources.filter((file) => file.includes('/locales/'))).toEqual([expect.stringContaining('/en.js')])
  const unused = /packages\/(admin|broker|cli|coordinator|http|lmdb|mysql|nestjs|postgres|raft|server|testing)\//
  expect(loaded.sources.filter((file) => unused.test(file))).toEqual([])
  const withLmdb = await loadedBy(user, '-e', "require('verdict/lmdb')")
  expect(withLmdb.packages).toEqual(expect.arrayContaining(['@lmdb', '@msgpackr-extract']))
  const help = await loadedBy(user, 'node_modules/verdict/dist/bin.cjs', '--help')
  expect(new Set(help.packages)).toEqual(new Set(['verdict']))
  expect(help.sources.filter((file) => !file.includes('/commander/')).toSorted()).toEqual(
    ['command-list', 'main', 'version'].map((name) => `packages/cli/src/${name}.ts`),
  )
  expect(mebibytesIn(user.path('node_modules/verdict'))).toBeLessThan(8)
  expect(await user.run('node', 'first.mts')).toBe('[ 30, 70 ]\n')
  await expectStrictMode(user)
  const text = `\uFEFF${'Größe;3 €;😀;'.repeat(8)}`
  expect(await user.run('node', 'text.mjs', text)).toBe(`${text}\n`)
  rmSync(user.path('node_modules/@msgpackr-extract'), { recursive: true })
  expect(await user.run('node', 'text.mjs', text), 'a text without the add-on of msgpackr').toBe(`${text}\n`)
  const status = await statusOfNewReplica(user, process.execPath)
  expect(status).toMatchObject({ group: expect.stringContaining('main'), leader: 'n1' })
}, 600_000)
