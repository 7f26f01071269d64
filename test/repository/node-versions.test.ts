import { globSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { nodePatches, testsOfPatches } from '../../infra/test-runner/node-patches.ts'

function sourcesMatching(pattern: RegExp): string[] {
  return globSync('packages/*/src/**/*.ts').filter((file) => pattern.test(readFileSync(file, 'utf8')))
}

test('each source that patches Node has tests that run on every supported version', () => {
  const patches =
    /subscribe\('(?:http|net\.|undici:|tracing:module)|syncBuiltinESM|process\.emit\b|(?:Agent|Emitter|Readable|ReadableStream|Server|Socket)\.prototype|(?<!typeof )globalThis\.\w+ = /
  const isListed = (file: string): boolean => Object.keys(nodePatches).some((start) => file.startsWith(start))
  expect(sourcesMatching(patches).filter((file) => !isListed(file))).toEqual([])
  const tests = testsOfPatches()
  const starts = Object.values(nodePatches).flat()
  expect(starts.filter((start) => !tests.some((file) => file.startsWith(start)))).toEqual([])
})
