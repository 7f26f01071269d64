import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'

test.for([
  ['prints', '', 1],
  ['starts a timer that does not keep the process alive', 'setTimeout(() => {}, 1).unref()', 1],
  [
    'lets a background timer become due',
    'setTimeout(() => setTimeout(() => {}, 50), 1).unref(); for (const end = Date.now() + 5; Date.now() < end; );',
    1,
  ],
  ['starts work twice', 'if (runs <= 2) setTimeout(() => {}, 1)', 3],
] as const)('a listener of beforeExit that %s runs as often as without a shutdown', async ([, code, runs]) => {
  const program = `
    import { whenIdle } from '${new URL('../src/idle-process.ts', import.meta.url).href}'
    let runs = 0
    process.on('beforeExit', async () => { runs += 1; await console.log('listener'); ${code} })
    whenIdle(() => setTimeout(() => console.log('stopped'), 1))`
  const { stdout } = await promisify(execFile)(process.execPath, [
    ...startOptions,
    '--input-type=module',
    '-e',
    program,
  ])
  expect(stdout.match(/listener/g)).toHaveLength(runs)
  expect(stdout).toContain('stopped')
})
