import { describe, expect, test } from 'vitest'
import { importsOf, sources, withoutComments } from './sources.ts'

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
  const [manifest] = sources(`packages/${name}/package.json`)
  const [constant] = sources(`packages/${name}/src/{,telemetry/}version.ts`)

  test('has its version as a constant, and it is that of the package', () => {
    const { version } = JSON.parse(manifest?.text ?? '{}') as { version: string }
    expect(withoutComments(constant?.text ?? '').trim()).toBe(`export const version = '${version}'`)
  })

  test('requests tracers and meters by its own name and version', () => {
    for (const { path, text } of instrumented.filter((source) => source.path.startsWith(`packages/${name}/`))) {
      expect(
        importsOf(text).some((from) => from.endsWith('/version.ts')),
        path,
      ).toBe(true)
      for (const [, argument] of text.matchAll(naming)) {
        expect(argument, path).toBe(`'@verdict/${name}', version`)
      }
    }
  })
})

test('protocol has its version as a constant, by which copies in one process recognize each other', () => {
  const { version } = JSON.parse(sources('packages/protocol/package.json')[0]?.text ?? '{}') as { version: string }
  expect(sources('packages/protocol/src/version.ts')[0]?.text).toContain(`export const version = '${version}'`)
})

test('a server reports the version of its package', () => {
  const { version } = JSON.parse(sources('packages/server/package.json')[0]?.text ?? '{}') as { version: string }
  expect(sources('packages/server/src/version.ts')[0]?.text).toContain(`export const version = '${version}'`)
})

test('client and log are among them', () => {
  expect(names).toEqual(expect.arrayContaining(['client', 'raft']))
})
