import { posix } from 'node:path'
import { describe, expect, test } from 'vitest'
import { importsOf, type Source, sources } from './sources.ts'

// The packages that each package may import. Adding an entry is a design decision.
const mayKnow: Readonly<Record<string, readonly string[]>> = {
  runtime: [],
  protocol: [],
  context: ['protocol'],
  raft: ['runtime'],
  coordinator: ['protocol', 'raft', 'runtime'],
  participant: ['context', 'protocol', 'runtime'],
  client: ['context', 'protocol', 'runtime'],
  sql: ['context', 'participant', 'protocol', 'runtime'],
  postgres: ['context', 'participant', 'protocol', 'runtime', 'sql'],
  mysql: ['context', 'participant', 'protocol', 'runtime', 'sql'],
  lmdb: ['participant', 'protocol', 'runtime'],
  http: ['context', 'protocol'],
  service: ['client', 'context', 'participant', 'protocol', 'runtime'],
  nestjs: ['client', 'context', 'participant', 'protocol', 'service'],
  telemetry: [],
  testing: ['client', 'context', 'coordinator', 'lmdb', 'participant', 'postgres', 'protocol', 'raft', 'runtime'],
  broker: [],
  admin: ['client', 'protocol', 'runtime'],
  server: ['admin', 'coordinator', 'protocol', 'raft', 'runtime', 'telemetry'],
  cli: [
    'admin',
    'broker',
    'client',
    'coordinator',
    'mysql',
    'participant',
    'postgres',
    'protocol',
    'raft',
    'runtime',
    'server',
    'telemetry',
    'testing',
  ],
}

interface Manifest {
  readonly name: string
  /** Its code is bundled into the published package, and cannot be imported. */
  readonly private?: boolean
  readonly dependencies?: Readonly<Record<string, string>>
  readonly devDependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
  readonly exports: Readonly<Record<string, unknown>>
}

const manifests = new Map(
  sources('packages/*/package.json')
    .filter(({ path }) => path !== 'packages/entries/package.json')
    .map(({ path, text }) => [path.split('/')[1] ?? '', JSON.parse(text) as Manifest]),
)
const entries = new Set(
  [...manifests.values()].flatMap(({ name, exports }) => Object.keys(exports).map((key) => posix.join(name, key))),
)

/** The name of the package of an import: `@scope/name` or `name`. */
function packageOf(specifier: string): string {
  return specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/')
}

function dependenciesOf(manifest: Manifest): readonly string[] {
  return Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies })
}

function siblingsIn(names: Iterable<string>): readonly string[] {
  return [...new Set(names)]
    .filter((name) => name.startsWith('@verdict/'))
    .map((name) => packageOf(name).replace('@verdict/', ''))
}

/** Imports of a package's own source that break a rule, as `path: specifier`. */
function forbiddenImports(name: string, manifest: Manifest, files: readonly Source[]): readonly string[] {
  const declared = new Set(dependenciesOf(manifest))
  const isAllowed = (path: string, specifier: string): boolean => {
    if (specifier.startsWith('node:')) return true
    if (specifier.startsWith('.')) return posix.join(path, '..', specifier).startsWith(`packages/${name}/src/`)
    if (specifier.startsWith('@verdict/')) return entries.has(specifier) && declared.has(packageOf(specifier))
    return declared.has(packageOf(specifier))
  }
  return files.flatMap(({ path, text }) =>
    importsOf(text)
      .filter((specifier) => !isAllowed(path, specifier))
      .map((specifier) => `${path}: ${specifier}`),
  )
}

test('the table lists every package', () => {
  expect([...manifests.keys()].toSorted()).toEqual(Object.keys(mayKnow).toSorted())
})

describe.each([...manifests])('%s', (name, manifest) => {
  test('depends only on packages below it', () => {
    const siblings = siblingsIn(dependenciesOf(manifest))
    expect(mayKnow[name]).toEqual(expect.arrayContaining([...siblings]))
  })

  test('imports only what it declares, siblings only by an entry, and no file of another folder', () => {
    expect(forbiddenImports(name, manifest, sources(`packages/${name}/src/**/*.ts`))).toEqual([])
  })

  test('brings the types of what it depends on: its own declarations name them', () => {
    const separate = dependenciesOf(manifest).map((dependency) => `@types/${dependency}`)
    expect(Object.keys(manifest.devDependencies ?? {}).filter((types) => separate.includes(types))).toEqual([])
  })
})

test('what people install has every entry of every public package except /internal, and a main entry', () => {
  const [whole] = sources('package.json').map(({ text }) => JSON.parse(text) as Manifest)
  const isPrivate = (entry: string): boolean =>
    entry.endsWith('/internal') || manifests.get(entry.split('/')[1] ?? '')?.private === true
  const parts = [...entries].filter((entry) => !isPrivate(entry)).map((entry) => `./${entry.replace('@verdict/', '')}`)
  expect(Object.keys(whole?.exports ?? {}).toSorted()).toEqual(['.', './bin', './package.json', ...parts].toSorted())
})

test('the rules for imports find what breaks them', () => {
  const manifest = manifests.get('raft')
  if (!manifest) throw new Error('the package raft is gone')
  const path = 'packages/raft/src/sample.ts'
  const broken = ['@verdict/protocol', '@verdict/runtime/src/bus.ts', '../../runtime/src/bus.ts', 'pino']
  const text = [...broken, '@verdict/runtime', './core.ts', 'lmdb', 'node:fs']
    .map((from) => `import '${from}'`)
    .join('\n')
  expect(forbiddenImports('raft', manifest, [{ path, text }])).toEqual(broken.map((from) => `${path}: ${from}`))
})

test('an example imports only its own files, the entries of `verdict` and ordinary libraries', () => {
  const found = sources('examples/**/*.ts').flatMap(({ path, text }) => {
    const home = `${path.split('/').slice(0, 2).join('/')}/`
    const isForbidden = (specifier: string): boolean =>
      specifier.startsWith('.')
        ? !posix.join(path, '..', specifier).startsWith(home)
        : /^@verdict\/|\/internal$/.test(specifier)
    return importsOf(text)
      .filter(isForbidden)
      .map((specifier) => `${path}: ${specifier}`)
  })
  expect(found).toEqual([])
})

test('services import each other by their entries only, and never a file of another folder', () => {
  const found = sources('services/*/src/**/*.ts').flatMap(({ path, text }) => {
    const home = `${path.split('/').slice(0, 2).join('/')}/`
    return importsOf(text)
      .filter((specifier) => specifier.startsWith('.') && !posix.join(path, '..', specifier).startsWith(home))
      .map((specifier) => `${path}: ${specifier}`)
  })
  expect(found).toEqual([])
})

test.each([
  ['postgres', 'pg'],
  ['mysql', 'mysql2'],
])('the tables of %s can be printed where %s is not installed', (home, driver) => {
  const reached = new Set([`packages/${home}/src/internal.ts`])
  const packages = new Set<string>()
  for (const path of reached) {
    const text = sources(path)
      .map((source) => source.text)
      .join('')
    for (const specifier of importsOf(text.replaceAll(/^(?:import|export) type\b[^']*'[^']+'/gm, '')))
      if (specifier.startsWith('.')) reached.add(posix.join(path, '..', specifier))
      else packages.add(packageOf(specifier))
  }
  expect(reached).toContain(`packages/${home}/src/journal/schema.ts`)
  expect(packages).not.toContain(driver)
})
