import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { cleanEnvironment, startOptions } from '../../../infra/servers/process.ts'

test('with node:test, correct code passes, a fault fails with its scene and causes, and the process ends by itself', () => {
  const args = [...startOptions, '--test', '--test-reporter=spec', join(import.meta.dirname, 'node-test-program.ts')]
  const options = { env: cleanEnvironment(), encoding: 'utf8', timeout: 120_000 } as const
  const { status, error, stdout } = spawnSync(process.execPath, args, options)
  expect(stdout.match(/^[✔✖] .*(?= \()/gm)?.slice(0, 3), stdout).toEqual([
    '✔ an event after the commit',
    '✔ an event after the commit, with mock timers',
    '✖ an event before the commit',
  ])
  expect(stdout).toMatch(/Scene 'abort': `check` failed .*Send it in afterCommit.*Expected values to be strictly/s)
  expect({ status, error }).toEqual({ status: 1, error: undefined })
})
