import { encodePayload } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { decode, type PreparedRow } from '../src/codec.ts'
import { type Change, Environment } from '../src/environment.ts'
import { readMark } from '../src/format.ts'
import type { LmdbResource } from '../src/index.ts'
import { reservedPrefix } from '../src/key.ts'
import { makeNote, TestStore } from './test-store.ts'

const key = { hash: 'a'.repeat(64), fingerprint: 'b'.repeat(64), value: encodePayload(7, 'a value'), keepMs: 60_000 }

function open(resource: LmdbResource): ReturnType<LmdbResource['open']> {
  return resource.open({ lockTimeoutMs: 100 })
}

async function expectHiddenKey(resource: LmdbResource): Promise<void> {
  const branch = await open(resource)
  expect(await branch.claimKey?.(key.hash)).toMatchObject({ kind: 'stored', fingerprint: key.fingerprint })
  expect([resource.list(), await branch.session.store.list()]).toEqual([[], []])
}

test('a backup has the idempotency keys, and no list shows them', async () => {
  await using source = new TestStore()
  await using copy = new TestStore()
  const resource = await source.start()
  await (await open(resource)).commit({ ...makeNote(), idempotencyKey: key, rowAlways: false })
  await expectHiddenKey(resource)
  const reader = await open(resource)
  const snapshot = reader.snapshot?.()
  await snapshot?.join()
  await snapshot?.close(20_000)
  await snapshot?.pin()
  await snapshot?.reopen()
  await resource.backup(reader.session.store, copy.path)
  await expectHiddenKey(await copy.start())
})

test('an idempotency key counts if an earlier release has committed its prepared branch', async () => {
  await using store = new TestStore()
  const resource = await store.start()
  await (await open(resource)).prepare({ ...makeNote(), idempotencyKey: key })
  await resource.stop()
  const environment = new Environment(store.path)
  expect(readMark(environment)?.format).toBe(2)
  for (const row of [...environment.range('prepared')]) {
    const { id, writes } = decode(row.value) as PreparedRow
    const changes = writes.map(([name, value]): Change => ({ space: 'data', key: name, value }))
    await environment.write([...changes, { space: 'prepared', key: id, value: null }])
  }
  await environment.close()
  await expectHiddenKey(await store.start())
})

test('an operation cannot write an idempotency key', async () => {
  await using store = new TestStore()
  const { session } = await open(await store.start())
  await expect(session.store.put(reservedPrefix + '0'.repeat(16) + key.hash, 1)).rejects.toThrow('reserved')
})

test('a branch that has ended cannot claim an idempotency key', async () => {
  await using store = new TestStore()
  const resource = await store.start()
  const branch = await open(resource)
  await branch.rollback()
  await expect(branch.claimKey?.(key.hash)).rejects.toThrow('has ended')
  expect(await (await open(resource)).claimKey?.(key.hash)).toEqual({ kind: 'claimed' })
})
