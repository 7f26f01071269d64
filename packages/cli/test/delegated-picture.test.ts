import { GroupClient } from '@verdict/admin'
import { connect } from '@verdict/client'
import { type CallContext, defineParticipant } from '@verdict/participant'
import { type Commit, decodePacket, namespace, ownerName, type TransactionId } from '@verdict/protocol'
import { maxDelegatedInCommit } from '@verdict/protocol/internal'
import { memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import { expect, test } from 'vitest'
import { overrideMembers } from '../../../test/crash-points/tapped-participant.ts'
import { pictureOfNotes } from '../src/picture/notes.ts'
import { drawSvg } from '../src/picture/svg.ts'
import { drawText } from '../src/picture/text.ts'
import { readNotes } from '../src/requests/records.ts'

const many = Array.from({ length: maxDelegatedInCommit + 1 }, (_, n) => `op${n}`)

/** Writes, and then calls these operations of other services, which only write. */
async function work(calls: readonly string[], { table, on }: SimulatedSession & CallContext): Promise<void> {
  await table.add('runs', 1)
  for (const [called = '', operation = ''] of calls.map((call) => call.split('.'))) {
    await on<Service>(called)[operation]?.([])
  }
}

type Service = ReturnType<typeof defineService>

function defineService(name: string) {
  const operations: Record<string, typeof work> = Object.fromEntries(['work', ...many].map((key) => [key, work]))
  return defineParticipant({ name, resource: memoryResource(), callers: ['orders', 'stock'], operations })
}

/** Commits a transaction in which stock makes these calls, and sends each commit request twice. */
async function commit(calls: readonly string[]) {
  const participants = Object.fromEntries(['stock', 'ledger', 'payroll'].map((name) => [name, defineService(name)]))
  await using verdict = await startInProcess({ participants })
  const { bus } = verdict.world
  const requests: Commit[] = []
  const doubling = overrideMembers(bus, {
    publish(subject, payload, options) {
      const { message } = decodePacket(payload)
      bus.publish(subject, payload, options)
      if (message.type !== 'commit') return
      requests.push(message)
      bus.publish(subject, payload, options)
    },
  })
  await using client = await connect({ owner: 'orders', world: { ...verdict.world, bus: doubling } })
  const { receipt } = await client.transaction(
    async (tx) => {
      await tx.on<Service>('stock')['work']?.(calls)
      await tx.on<Service>('ledger')['work']?.([])
    },
    { wait: 'applied' },
  )
  const found = await readNotes(
    new GroupClient(verdict.world, namespace(), ownerName('cli')),
    receipt.id as TransactionId,
  )
  if (found === undefined) throw new Error('The leader has no notes.')
  const picture = pictureOfNotes(found.notes, found.leader)
  const arrows = picture.events.flatMap((event) =>
    event.kind === 'message' && event.text.startsWith('called') ? [[event.from, event.to, event.text]] : [],
  )
  return { request: requests[0], picture, arrows }
}

test('the picture has one arrow for each operation that a participant has called, also after a repeated commit request', async () => {
  const { picture, arrows } = await commit(['ledger.work', 'payroll.work', 'ledger.work'])
  expect(arrows).toEqual([
    ['stock', 'ledger', 'called earlier: ledger.work ×2'],
    ['stock', 'payroll', 'called earlier: payroll.work'],
  ])
  expect(drawText(picture)).toMatch(/├─+▶.* called earlier: payroll\.work\n.* commit\n/)
  expect(drawSvg(picture).text).not.toContain('class="bad"')
})

test('a transaction with more delegated operations than a commit request can list still commits', async () => {
  const { arrows } = await commit(many.map((operation) => `ledger.${operation}`))
  expect(arrows).toHaveLength(maxDelegatedInCommit)
})

test('the commit request of a transaction without delegated calls has no field for them', async () => {
  const { request } = await commit([])
  expect(request).toHaveProperty('digest')
  expect(request).not.toHaveProperty('relayed')
})
