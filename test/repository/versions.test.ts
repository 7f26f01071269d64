import manifest from 'verdict/package.json' with { type: 'json' }
import { describe, expect, test } from 'vitest'
import { sources } from './sources.ts'

/** These pass on what their callers give them. */
const passedOn = ['packages/protocol/src/telemetry/tracer.ts', 'packages/telemetry/src/registered-api.ts']

/** A call that names the package whose spans or metrics follow. */
const naming = /\b(?:getMeter|getTracer|tracerOf)\(([^)]*)\)/g

/** Packages whose spans and metrics carry their name and version. */
const instrumented = sources('packages/*/src/**/*.ts').filter(
  ({ path, text }) => !passedOn.includes(path) && text.search(naming) >= 0,
)
const names = [...new Set(instrumented.map(({ path }) => path.split('/')[1] ?? ''))]

describe.each(names)('%s', (name) => {
  test('requests tracers and meters by its own name and version', () => {
    for (const { path, text } of instrumented.filter((source) => source.path.startsWith(`packages/${name}/`))) {
      expect(text, path).toMatch(/\bversion\b[^{}]*\} from '(@verdict\/protocol\/internal|[./\w]*\/version\.ts)'/)
      for (const [, argument] of text.matchAll(naming)) {
        expect(argument, path).toBe(`'@verdict/${name}', version`)
      }
    }
  })
})

test('every package and every version.ts has the version of the published package', () => {
  const constants = sources('packages/*/src/**/version.ts')
  expect(constants.map(({ path }) => path)).toContain('packages/protocol/src/version.ts')
  for (const { path, text } of constants) expect(text, path).toContain(`export const version = '${manifest.version}'`)
  for (const { path, text } of sources('packages/*/package.json'))
    expect(JSON.parse(text), path).toHaveProperty('version', manifest.version)
})

test('client and log are among them', () => {
  expect(names).toEqual(expect.arrayContaining(['client', 'raft']))
})
