// Chooses the tests of the previous release that can run on an installed package. The choice depends only on that
// release, so a name that has disappeared since then fails a test. Paths are relative to its checkout, which is the
// working directory.

import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const packages = ['client', 'http', 'lmdb', 'mysql', 'nestjs', 'participant', 'postgres', 'telemetry', 'testing']
const packageFolders = packages.map((name) => `packages/${name}/test/`)
const processFolders = ['test/processes/libraries/', 'test/processes/snapshots/']

/** The tests of the packages that applications import, and of their work with database libraries. */
export const publicFolders: readonly string[] = [...packageFolders, ...processFolders]
const candidates = [
  ...packageFolders.map((folder) => `${folder}**/*.test.ts`),
  ...processFolders.map((folder) => `${folder}*.test.ts`),
]

const read = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '')

/** The imports and re-exports of a file, without types. */
function importsOf(file: string): { readonly path: string; readonly names: readonly string[] }[] {
  const statements = read(file).matchAll(/^(?:import|export) (?!type )(?:\{([^}]*)\}|[\w* ]+) from '([^']+)'/gm)
  return [...statements].map(([, list = '', path = '']) => ({
    path: path.startsWith('.') ? join(dirname(file), path) : path,
    names: list.split(',').flatMap((item) => /^\s*(?!type )(\w+)/.exec(item)?.[1] ?? []),
  }))
}

/** Why a file cannot run on an installed package, or undefined if it can. */
function findObstacle(file: string, seen: Set<string>): string | undefined {
  if (seen.has(file)) return undefined
  seen.add(file)
  if (/vi\.(?:mock|doMock|resetModules)\(/.test(read(file))) return 'mocks or reloads a module'
  for (const { path, names } of importsOf(file)) {
    if (/^(?:@verdict|packages)\/(?:sql|broker|context)(?:$|\/src)/.test(path)) return 'imports an unpublished package'
    const sources = /^packages\/\w+\/src\//.exec(path)?.[0]
    if (sources === undefined) {
      const obstacle = path.endsWith('.ts') ? findObstacle(path, seen) : undefined
      if (obstacle !== undefined) return obstacle
    } else if (path !== `${sources}index.ts`) {
      const exported = importsOf(`${sources}index.ts`).flatMap((statement) => statement.names)
      const hidden = names.find((name) => !exported.includes(name))
      if (hidden !== undefined) return `imports the private name ${hidden}`
    }
  }
  return undefined
}

/** Returns each candidate, with the reason if it cannot run. */
export function classifyTests(): { readonly file: string; readonly obstacle: string | undefined }[] {
  return globSync(candidates).map((file) => ({ file, obstacle: findObstacle(file, new Set()) }))
}
