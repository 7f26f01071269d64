import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { importsOf, type Source, sources } from './sources.ts'

/**
 * What may be imported in a layer of the packages that have layers. The first layer that a path names counts; imports
 * of files are taken as their paths. `core` decides, `store` keeps, `telemetry` looks on, and every other folder is a
 * shell.
 */
const layers: readonly (readonly [layer: string, mayKnow: RegExp])[] = [
  ['core', /\/core\/|^@verdict\/((protocol|runtime)(\/internal)?|raft)$|^(croner|zod|msgpackr|node:zlib|node:crypto)$/],
  ['store', /\/(core\/log|store)\/|^@verdict\/runtime|^(lmdb$|node:)/],
  ['telemetry', /\/(core|telemetry)\/|^@(verdict|opentelemetry)\//],
  ['src', /^(?!@opentelemetry\/)/], // only telemetry knows OpenTelemetry
]

/** Imports that do not belong where they are, as `path: import`. */
function forbiddenImports({ path, text }: Source): readonly string[] {
  const [, mayKnow = /^$/] = layers.find(([layer]) => path.split('/').includes(layer)) ?? []
  return importsOf(text)
    .map((from) => (from.startsWith('.') ? posix.join(path, '..', from) : from))
    .filter((from) => !mayKnow.test(from))
    .map((from) => `${path}: ${from}`)
}

test.each(['raft', 'coordinator', 'participant', 'client'])('each file of %s knows what its layer may know', (name) => {
  expect(sources(`packages/${name}/src/**/*.ts`).flatMap(forbiddenImports)).toEqual([])
})

test.each([
  ['core/raft/step.ts', '../../replica/replica.ts'],
  ['core/raft/step.ts', '../../telemetry/tracing.ts'],
  ['core/raft/step.ts', '@verdict/context'],
  ['store/store.ts', '../core/leader/state.ts'],
  ['telemetry/tracing.ts', '../replica/replica.ts'],
  ['replica/replica.ts', '@opentelemetry/api'],
])('%s may not know %s', (file, from) => {
  expect(forbiddenImports({ path: `packages/raft/src/${file}`, text: `import { a } from '${from}'` })).toHaveLength(1)
})

/** The imports of files in the participant package, as `[importer, imported]`, relative to its `src`. */
function participantImports(): readonly (readonly [string, string])[] {
  return sources('packages/participant/src/**/*.ts').flatMap(({ path, text }) => {
    const file = posix.relative('packages/participant/src', path)
    const local = importsOf(text).filter((from) => from.startsWith('.'))
    return local.map((from) => [file, posix.join(file, '..', from)] as const)
  })
}

test('the commit path imports only the entry point of the outbox', () => {
  const fromOutside = participantImports().filter(
    ([file, imported]) => imported.startsWith('outbox/') && !/^(outbox\/|(index|internal)\.ts$)/.test(file),
  )
  expect([...new Set(fromOutside.map(([, imported]) => imported))]).toEqual(['outbox/outbox.ts'])
  expect(fromOutside.filter(([file]) => /^(core|contract|telemetry)\//.test(file))).toEqual([])
})

test('the outbox reaches its instance only through OutboxHost', () => {
  const fromOutbox = participantImports().filter(([file]) => file.startsWith('outbox/'))
  expect(fromOutbox.length).toBeGreaterThan(20)
  expect(fromOutbox.filter(([, imported]) => imported.startsWith('instance/'))).toEqual([])
})

test('the command line loads the trial on demand, and only the trial imports the conformance suite', () => {
  const lines = sources('packages/cli/src/**/*.ts')
    .filter(({ path }) => !path.includes('/trial/'))
    .flatMap(({ text }) => text.split('\n'))
    .filter((line) => /\/trial\/|'@verdict\/(testing|participant)'/.test(line) && !line.startsWith('import type'))
  expect(lines).toEqual([expect.stringContaining("await import('../trial/trial.ts')")])
})
