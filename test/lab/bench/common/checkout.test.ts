import { existsSync, globSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { programIn, root } from './checkout.ts'

const generator = 'test/lab/bench/transfer/generator.ts'

test.each([generator, 'test/lab/bench/generator.ts', 'test/bench/generator.ts'])(
  '--before finds the load generator of a checkout at %s',
  (path) => {
    using checkout = mkdtempDisposableSync(join(tmpdir(), 'verdict-checkout-'))
    mkdirSync(dirname(join(checkout.path, path)), { recursive: true })
    writeFileSync(join(checkout.path, path), '')
    expect(programIn(checkout.path, generator)).toBe(path)
  },
)

test('every program that the lab starts by its path from the root exists', () => {
  const paths = globSync('test/lab/**/*.ts', { cwd: root })
    .filter((file) => !file.endsWith('.test.ts'))
    .flatMap((file) => readFileSync(join(root, file), 'utf8').match(/(?<=')test\/[\w/-]+\.ts(?=')/g) ?? [])
  expect(paths).toContain(generator)
  expect(paths.filter((path) => !existsSync(join(root, path)))).toEqual([])
})
