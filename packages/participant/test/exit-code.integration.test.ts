import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'

const source = (path: string): string => JSON.stringify(new URL(`../../${path}.ts`, import.meta.url).href)

/** Runs code in its own process, because a test runner listens for unhandled rejections. */
function run(code: string) {
  const program = `
    import { once } from 'node:events'
    import { surviveRejectionsOf } from ${source('context/src/unhandled-rejections')}
    import { transactionScope } from ${source('context/src/scopes')}
    const shutDownOn = async (signal) => (await import(${source('participant/src/graceful-shutdown')})).shutDownOn(signal)
    function fail(scope = { hasReturned: true }) {
      const error = new Error('too late')
      surviveRejectionsOf(scope, error)
      Promise.reject(error)
      return once(process, 'warning')
    }
    let server
    const close = () => clearInterval(server)
    function signal() {
      server = setInterval(() => {}, 1000)
      process.kill(process.pid, 'SIGTERM')
    }
    ${code}`
  const args = [...startOptions, '--input-type=module', '-e', program]
  return spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 30_000, killSignal: 'SIGKILL' })
}

test.for([
  ['has nothing left to do', 1, 'await fail()'],
  ['listens for a signal that never comes', 1, `await shutDownOn('SIGTERM'); await fail()`],
  ['calls process.exit(0)', 1, 'await fail(); process.exit(0)'],
  ['reports its own failure', 7, 'await fail(); process.exitCode = 7'],
  ['is shut down by Verdict', 0, `await shutDownOn('SIGTERM'); await fail(); signal()`],
  [
    'was already shutting down',
    0,
    `await shutDownOn('SIGTERM'); process.on('SIGTERM', () => fail().then(close)); signal()`,
  ],
  [
    'is stopped by a listener that expects to be alone',
    0,
    `process.on('SIGTERM', () => process.exit(process.listenerCount('SIGTERM') - 1)); await fail(); signal()`,
  ],
  ['is stopped by a listener that it added later', 0, `await fail(); process.on('SIGTERM', close); signal()`],
  ['has no listener for its signal', 'SIGTERM', 'await fail(); signal()'],
  [
    'has removed its listener',
    'SIGTERM',
    `process.on('SIGTERM', close); await fail(); process.off('SIGTERM', close); signal()`,
  ],
] as const)('after a rejection outside any transaction, a process that %s ends with %s', ([, expected, code]) => {
  const { status, signal, stderr } = run(code)
  expect(stderr).toContain('[VERDICT_LEFTOVER_STOPPED]')
  expect(status ?? signal, stderr).toBe(expected)
  expect(stderr.includes('Verdict sets the exit code to 1')).toBe(expected === 1)
})

test('a rejection of code that a transaction has left running does not change the exit code', () => {
  const { status, stderr } = run(
    'const scope = { hasReturned: true, isOver: true }; await transactionScope.run(scope, () => fail(scope))',
  )
  expect(stderr).toContain('[VERDICT_LEFTOVER_STOPPED]')
  expect(status, stderr).toBe(0)
})
