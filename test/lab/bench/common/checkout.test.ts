import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from './checkout.ts'

const generator = 'test/lab/bench/transfer/generator.ts'

test('every program that the lab starts by its path from the root exists', () => {
  const paths = globSync('test/lab/**/*.ts', { cwd: root })
    .filter((file) => !file.endsWith('.test.ts'))
    .flatMap((file) => readFileSync(join(root, file), 'utf8').match(/(?<=')test\/[\w/-]+\.ts(?=')/g) ?? [])
  expect(paths).toContain(generator)
  expect(paths.filter((path) => !existsSync(join(root, path)))).toEqual([])
})
