import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { startOptions } from '../../../infra/servers/process.ts'

/** Returns the states of the inline caches with which `process.nextTick` fills its objects, after a full collection. */
async function cachesAfter(start: string): Promise<Set<string>> {
  const program = `
    const useTicks = async () => {
      for (let count = 0; count < 100; count += 1) await new Promise((resolve) => process.nextTick(resolve))
      await new Promise((resolve) => setImmediate(resolve))
    }
    ${start}
    await useTicks()
    for (let count = 0; count < 3; count += 1) gc()
    await useTicks()
    void %DebugPrint(process.nextTick)`
  const args = [...startOptions, '--expose-gc', '--allow-natives-syntax', '--input-type=module', '--eval', program]
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
  return new Set(stdout.match(/(?<=slot #\d+ DefineKeyedOwnPropertyInLiteral )\w+/g))
}

test('a full collection slows down process.nextTick, so keepTicksFast is still needed', async () => {
  expect(await cachesAfter('')).toContain('MEGAMORPHIC')
})

test('process.nextTick stays fast in a process that has connected to NATS', async () => {
  await using nats = await startNats()
  const connect = `
    const { connectNats } = await import('@verdict/runtime')
    await (await connectNats({ servers: '${nats.url}', name: 'test' })).close()`
  expect(await cachesAfter(connect)).toEqual(new Set(['MONOMORPHIC']))
})
