import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { ResourceUnfitError } from '@verdict/participant'
import { participantName } from '@verdict/protocol'
import { Ownership } from '@verdict/runtime'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import { lmdb } from '../src/index.ts'
import { context, TestStore } from './test-store.ts'

// Owns the store at the given path until it is killed.
const owningProgram = `
  import { lmdb } from '@verdict/lmdb'
  await lmdb({ path: process.argv[1], durability: 'weak' }).start({ participant: 'inventory' })
  console.log('owned')
  setInterval(() => {}, 1000)
`

let testStore: TestStore

beforeEach(() => {
  testStore = new TestStore()
})
afterEach(() => testStore[Symbol.asyncDispose]())

const refusal = async (participant = context.participant): Promise<unknown> =>
  lmdb({ path: testStore.path, durability: 'weak' })
    .start({ participant })
    .catch((error: unknown) => error)

test('a second process is refused while the first is running, and accepted once the first was killed', async () => {
  const args = [...startOptions, '--input-type=module', '--eval', owningProgram, testStore.path]
  const cwd = join(import.meta.dirname, '..')
  const owner = spawn(process.execPath, args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
  await once(owner.stdout, 'data')
  const error = await refusal()
  expect(error).toBeInstanceOf(ResourceUnfitError)
  expect(String(error)).toContain(`in use by process ${owner.pid}`)
  owner.kill('SIGKILL')
  await once(owner, 'exit')
  await expect(testStore.start()).resolves.toBeDefined()
})

test('a second resource of the same process is refused, until the first one has stopped', async () => {
  const first = await testStore.start()
  const error = await refusal()
  expect(error).toBeInstanceOf(ResourceUnfitError)
  expect(String(error)).toMatch(/already in use by this process.*takeOver: true/)
  await first.stop()
  await expect(testStore.start()).resolves.toBeDefined()
})

test('a second resource is refused through any path to the folder', async () => {
  await testStore.start()
  const link = `${testStore.path}.link`
  symlinkSync(testStore.path, link)
  for (const path of [link, `${testStore.path}/`]) {
    const second = lmdb({ path, durability: 'weak' })
    await expect(second.start(context)).rejects.toBeInstanceOf(ResourceUnfitError)
  }
})

test('a process that uses another mount of the folder finds a lock inside it', async () => {
  await (await testStore.start()).stop()
  const elsewhere = new Ownership(join(testStore.path, 'owner'))
  expect(String(await refusal())).toContain('in use by process')
  elsewhere.release()
  await expect(testStore.start()).resolves.toBeDefined()
})

test('a store stays owned when a file beside it is opened and closed, as by a backup of the folder', async () => {
  await testStore.start()
  readFileSync(join(testStore.path, 'owner'))
  const args = [...startOptions, '--input-type=module', '--eval', owningProgram, testStore.path]
  const second = spawn(process.execPath, args, {
    cwd: join(import.meta.dirname, '..'),
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const output = text(second.stderr)
  await once(second, 'exit')
  expect(await output).toContain('in use by process')
})

test('files that an earlier run left beside the store do not block a start', async () => {
  await (await testStore.start()).stop()
  writeFileSync(`${testStore.path}.owner.txt`, `process ${process.pid} on this host\n`)
  await expect(testStore.start()).resolves.toBeDefined()
})

test('the store of another participant is refused', async () => {
  await (await testStore.start()).stop()
  const error = await refusal(participantName('payments'))
  expect(error).toBeInstanceOf(ResourceUnfitError)
  expect(String(error)).toContain('belongs to participant inventory')
  await expect(testStore.start()).resolves.toBeDefined()
})
