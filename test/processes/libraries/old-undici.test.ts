// The workspace's undici needs none of the workarounds for large responses. The set `versions` runs more versions.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { cleanEnvironment } from '../../../infra/servers/process.ts'

/** Runs a program on the sources, because the tests' bundle imports undici by its path. Returns what it prints. */
async function runWithOldUndici(file: string, ...args: string[]): Promise<unknown> {
  const options = ['--conditions=@verdict/source', `--import=${new URL('use-old-undici.ts', import.meta.url).href}`]
  const program = join(import.meta.dirname, '..', '..', 'compatibility', 'dependencies', file)
  const { stdout } = await promisify(execFile)(process.execPath, [...options, program, ...args], {
    env: cleanEnvironment(),
  })
  return JSON.parse(stdout)
}

test('a large response that is discarded does not block the process with undici 7.29', async () => {
  expect(await runWithOldUndici('discarded-body.cjs')).toEqual({
    committed: ['cancel', 'signal', 'destroy', 'dump'],
    endless: [],
  })
})

test('a large response that is read late arrives completely with undici 7.29', async () => {
  const lengths = [20_000, 100_000, 400_000]
  const arrived = await runWithOldUndici('late-reader.cjs', ...lengths.map(String))
  expect(arrived).toEqual({ fetch: lengths, 'undici.fetch': lengths, 'undici.request': lengths })
})
