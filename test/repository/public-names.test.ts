import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import manifest from 'verdict/package.json' with { type: 'json' }
import { expect, test } from 'vitest'

const root = join(import.meta.dirname, '..', '..')

/** The names that an index file exports, types included. */
function exportsOf(path: string): readonly string[] {
  const text = readFileSync(path, 'utf8')
  const listed = [...text.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(([, list = '']) =>
    [...list.matchAll(/(\w+)\s*(?:,|$)/g)].map(([, name = '']) => name),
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
  typeof target === 'object' && '@verdict/source' in target && entry !== '.'
    ? [{ entry: `verdict${entry.slice(1)}`, path: join(root, target['@verdict/source']) }]
    : [],
)

// Add a name to the list only if users need it, and otherwise export it from `internal.ts`. To remove a released name,
// give it an upgrade step in the changelog.
test('the public names are those in public-names.txt', () => {
  const exported = [service, ...entries].flatMap(({ entry, path }) =>
    exportsOf(path).map((name) => `${entry}: ${name}`),
  )
  const listed = readFileSync(join(import.meta.dirname, 'public-names.txt'), 'utf8')
    .trim()
    .split('\n')
  expect(exported.toSorted()).toEqual(listed)
})
