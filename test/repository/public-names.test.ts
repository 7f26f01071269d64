import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import manifest from 'verdict/package.json' with { type: 'json' }
import { expect, test } from 'vitest'
import { sources } from './sources.ts'

const root = join(import.meta.dirname, '..', '..')

/** The names that an index file exports, types included. A deprecated one is followed by ` (deprecated)`. */
function exportsOf(path: string): readonly string[] {
  const text = readFileSync(path, 'utf8')
  const listed = [...text.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(([, list = '']) =>
    [...list.matchAll(/(\/\*\* @deprecated.*?\*\/)?[\w\s]*?(\w+)\s*(?:,|$)/g)].map(
      ([, deprecated, name]) => `${name}${deprecated ? ' (deprecated)' : ''}`,
    ),
  )
  const starred = [...text.matchAll(/^export \*(?: as (\w+))? from '(.*)'/gm)].flatMap(([, name, from = '']) =>
    name === undefined ? exportsOf(createRequire(path).resolve(from)) : [name],
  )
  return [...listed, ...starred]
}

// `verdict` itself combines `verdict/client` and `verdict/participant` with the package `service`, which has no entry
// of its own.
const service = { entry: 'verdict', path: join(root, 'packages/service/src/index.ts') }
const entries = Object.entries(manifest.exports).flatMap(([entry, target]) =>
  typeof target === 'object' && '@verdict/source' in target && entry !== '.' && !entry.endsWith('/internal')
    ? [{ entry: `verdict${entry.slice(1)}`, path: join(root, target['@verdict/source']) }]
    : [],
)

// A released name can never be removed. Add a name to the list only if users need it, and otherwise export it from
// `internal.ts`.
test('the public names are those in public-names.txt', () => {
  const exported = [service, ...entries].flatMap(({ entry, path }) =>
    exportsOf(path).map((name) => `${entry}: ${name}`),
  )
  const listed = readFileSync(join(import.meta.dirname, 'public-names.txt'), 'utf8')
    .trim()
    .split('\n')
  expect(exported.toSorted()).toEqual(listed)
})

test('every name in an old-names.ts is marked as deprecated', () => {
  const names = sources('packages/*/src/old-names.ts').flatMap(({ path }) => exportsOf(join(root, path)))
  expect(names).toContain('Asker (deprecated)')
  expect(names.filter((name) => !name.endsWith('(deprecated)'))).toEqual([])
})

test('no package imports a deprecated name', () => {
  const imported = sources('packages/*/src/**/*.ts').flatMap(({ path, text }) =>
    [...text.matchAll(/^(?:import|export) (?:type )?\{([^}]*)\} from '@(verdict\/\w+)'/gm)].flatMap(
      ([, list = '', entry]) =>
        [...list.matchAll(/(?:^|,)\s*(?:type )?(\w+)/g)].map(([, name]) => ({
          path,
          line: `${entry}: ${name} (deprecated)`,
        })),
    ),
  )
  const listed = new Set(readFileSync(join(import.meta.dirname, 'public-names.txt'), 'utf8').split('\n'))
  expect(imported.length).toBeGreaterThan(1_000)
  expect(imported.filter(({ line }) => listed.has(line))).toEqual([])
})
