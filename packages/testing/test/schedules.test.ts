import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lmdb } from '@verdict/lmdb'
import { defineParticipant } from '@verdict/participant'
import {
  type CallKey,
  type Epoch,
  encodePayload,
  type GroupName,
  groupOf,
  makeId,
  makeIncarnation,
  type OperationContract,
  type OwnerName,
} from '@verdict/protocol'
import { callKey, transactionOfCall } from '@verdict/protocol/internal'
import { systemClock } from '@verdict/runtime'
import { afterAll, expect, test, vi } from 'vitest'
import { memoryResource, startInProcess } from '../src/index.ts'

const folder = mkdtempSync(join(tmpdir(), 'verdict-schedules-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** A clock that stands still until the test moves it. */
let wallMs = Date.UTC(2026, 0, 1, 2, 59, 59, 950)
let reads = 0
const clock = {
  ...systemClock,
  wallMs: () => {
    reads += 1
    return wallMs
  },
}

/** Waits until the service has looked at its schedules, at least once from now on: each look reads the clock twice. */
async function untilLooked(): Promise<void> {
  const before = reads
  await vi.waitFor(() => expect(reads).toBeGreaterThan(before + 4))
}

test('an operation is called at its time, with a key and that time', async () => {
  const resource = lmdb({ path: join(folder, 'books'), durability: 'weak', clock })
  const books = defineParticipant({
    name: 'books',
    resource,
    operations: { closeBooks: (_: undefined, { store, key, dueAt }) => store.put('closed', { key, dueAt }) },
    schedules: { closeBooks: '0 3 * * *' },
  })
  await using verdict = await startInProcess()
  await using _served = await books.serve({ world: { ...verdict.world, clock } })
  await untilLooked()
  expect(resource.read('closed')).toBeUndefined()
  wallMs += 1_000
  await vi.waitFor(() => expect(resource.read('closed')).toBeDefined())
  const dueAt = new Date('2026-01-01T03:00Z')
  expect(resource.read('closed')).toEqual({ key: expect.stringMatching(/^main_.*\.2026-01-01T03:00:00\.000Z$/), dueAt })
})

/** A resource that cannot be copied, with a call that an earlier process has left there. */
function resourceWithCall(key: CallKey) {
  const resource = memoryResource()
  const start = resource.start.bind(resource)
  resource.start = async (context) => {
    const facts = await start(context)
    const change = { group: groupOf(transactionOfCall(key)), name: 'closeBooks' }
    const from = { text: '@yearly UTC', lastMs: Date.now() - 1 }
    await facts.schedules?.move({ ...change, from: undefined, to: from })
    const due = {
      atMs: Date.now(),
      maxFailed: 1,
      call: { key, operation: 'closeBooks', input: encodePayload(undefined, 'an input') },
    }
    await facts.schedules?.move({ ...change, from, to: { ...from, lastMs: due.atMs }, due })
    return facts
  }
  return resource
}

interface Mailer {
  readonly name: 'mailer'
  readonly operations: { readonly send: OperationContract<string, void> }
}

test('a store that cannot be copied runs the call that an earlier process left, and forwards the calls that it defers', async () => {
  const group = 'memory' as GroupName
  const incarnation = makeIncarnation(new Uint8Array(8))
  const parts = { group, incarnation, epoch: 0 as Epoch, owner: 'schedule' as OwnerName, mark: 'once' } as const
  const key = callKey(makeId(parts, new Uint8Array(32)), 1)
  const sent = vi.fn<(text: string) => void>()
  const mailer = defineParticipant({
    name: 'mailer',
    resource: memoryResource(),
    operations: { send: (text: string) => sent(text) },
  })
  const books = defineParticipant({
    name: 'books',
    resource: resourceWithCall(key),
    operations: { closeBooks: (_: undefined, context) => context.after<Mailer>('mailer').send(context.key) },
    schedules: { closeBooks: '@yearly' },
  })
  await using verdict = await startInProcess({ participants: { mailer } })
  await using _served = await books.serve({ world: verdict.world })
  await vi.waitFor(() => expect(sent).toHaveBeenCalledWith(key))
})

test('a service with schedules does not start on a resource that cannot store them', async () => {
  const resource = memoryResource()
  const start = resource.start.bind(resource)
  resource.start = async (context) => {
    const { schedules: _, ...facts } = await start(context)
    return facts
  }
  const books = defineParticipant({
    name: 'books',
    resource,
    operations: { closeBooks(): void {} },
    schedules: { closeBooks: '@daily' },
  })
  await using verdict = await startInProcess()
  await expect(books.serve({ world: verdict.world })).rejects.toThrow(
    'books has schedules, but its resource does not support them',
  )
})
