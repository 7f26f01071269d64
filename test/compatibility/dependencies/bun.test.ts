/** Runs the packed Verdict on a version of Bun that loses the asynchronous context. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, test, vi } from 'vitest'
import { newProject, packVerdict } from '../../processes/install/new-project.ts'
import { root } from '../../processes/readme/program.ts'

vi.setConfig({ testTimeout: 60_000, hookTimeout: 600_000 })

const bun = `@oven/bun-${process.platform}-${process.arch === 'arm64' ? 'aarch64' : process.arch}`
let user: ReturnType<typeof newProject>

beforeAll(async () => {
  using packed = packVerdict()
  user = newProject()
  const packages = [packed.tarball, `${bun}@1.3.14`]
  await user.run('npm', 'install', '--no-audit', '--no-fund', '--ignore-scripts', ...packages)
  return () => user[Symbol.dispose]()
})

function runOnBun(program: string): Promise<string> {
  writeFileSync(user.path('program.mjs'), program)
  return user.run('env', 'DO_NOT_TRACK=1', user.path(`node_modules/${bun}/bin/bun`), '--no-install', 'program.mjs')
}

test('connect and serve refuse to start on Bun', async () => {
  const output = await runOnBun(`
    import { connect, defineParticipant } from 'verdict'
    import { memoryResource } from 'verdict/testing'
    const report = (error) => console.log(error.code, error.message)
    await connect({ owner: 'shop' }).catch(report)
    await defineParticipant({ name: 'shop', resource: memoryResource() }).serve().catch(report)`)
  const refusal = expect.stringContaining('unsupported-runtime Verdict does not run on Bun (version 1.3.14)')
  expect(output.trim().split('\n')).toEqual([refusal, refusal])
})

test('the probes find where Bun loses the context, even if it hides its name', async () => {
  const output = await runOnBun(`
    import { faultInRuntime } from ${JSON.stringify(join(root, 'packages/context/src/runtime-check.ts'))}
    delete process.versions.bun
    faultInRuntime(globalThis)
    await new Promise(setImmediate)
    console.log(faultInRuntime(globalThis))`)
  expect(output).toContain('in the then method of an object that is returned after await')
})
