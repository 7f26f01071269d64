import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, expect, test } from 'vitest'
import { hasCommit, previousCommit, previousVersion } from '../../../compatibility/data/released-sources.ts'
import { loadingOf, type Version } from '../releases/packed.ts'
import { isWorse, passes } from './check.ts'
import { generate } from './generator.ts'
import type { Result } from './worker.ts'

const { SETTINGS_FROM: from = '1', SETTINGS_SEEDS: seeds = '100' } = process.env
/** Includes the time to pack the release. */
const timeoutMs = 600_000 + 1_000 * Number(seeds)

async function runOn(version: Version, first = Number(from), count = Number(seeds)): Promise<readonly Result[]> {
  const { execArgv, env } = await loadingOf(version)
  const args = [...execArgv, join(import.meta.dirname, 'worker.ts'), `${first}`, `${count}`]
  const options = { env: { ...process.env, ...env }, timeout: timeoutMs, maxBuffer: 2 ** 28 }
  const { stdout } = await promisify(execFile)(process.execPath, args, options)
  const results = (stdout.match(/^\{"seed".*/gm) ?? []).map((line): Result => JSON.parse(line))
  expect(results).toHaveLength(count)
  if (count >= 20) expect(results.map(({ finding }) => finding)).toContain('equal')
  return results
}

function withProgram(result: Result): object {
  const { library, steps } = generate(result.seed)
  return { ...result, library, steps: steps.map(({ client, text }) => `${client}: ${text}`).join(' | ') }
}

function hasRegressed(now: Result, before: Result | undefined): boolean {
  return isWorse(now.finding, before?.finding)
}

let results: readonly Result[]
beforeAll(async () => {
  results = await runOn('sources')
}, timeoutMs)

test('each program is atomic, and no client uses the settings of another one without an abort', () => {
  const failures = results.filter(({ finding }) => !passes.some((pass) => pass === finding))
  expect(failures.map(withProgram)).toEqual([])
})

test.skipIf(!hasCommit(previousCommit))(
  `no program does worse than on ${previousVersion}`,
  { timeout: timeoutMs },
  async () => {
    const before = await runOn(previousVersion)
    const worse: Result[] = []
    // A busy machine can cause a timeout on either version, so a difference must repeat.
    for (const { seed } of results.filter((result, at) => hasRegressed(result, before[at]))) {
      const [[now], [old]] = [await runOn('sources', seed, 1), await runOn(previousVersion, seed, 1)]
      if (now && hasRegressed(now, old)) worse.push(now)
    }
    expect(worse.map(withProgram)).toEqual([])
  },
)
