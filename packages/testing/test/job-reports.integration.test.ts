import { connect } from '@verdict/client'
import { connectCallPassing } from '@verdict/client/internal'
import { defineParticipant, refuse } from '@verdict/participant'
import {
  decodePacket,
  type Epoch,
  encodePacket,
  type InstanceReport,
  namespace,
  participantName,
  subjects,
} from '@verdict/protocol'
import { expect, onTestFinished, test } from 'vitest'
import { type InProcess, memoryResource, startInProcess } from '../src/index.ts'

const of = subjects(namespace())

/** Requests a report as the leader does. */
async function reportOf({ world: { bus }, coordinator }: InProcess): Promise<InstanceReport> {
  const { group, term } = coordinator.status()
  const { promise, resolve } = Promise.withResolvers<InstanceReport>()
  const subscription = bus.subscribe(of.vote(group, '*'), ({ payload }) => {
    const { message } = decodePacket(payload)
    if (message.type === 'instanceReport') resolve(message)
  })
  const message = { type: 'announce', term, epoch: 0 as Epoch, horizon: 0 as Epoch, report: true } as const
  bus.publish(of.news(group), encodePacket({ request: 0, message }))
  return await promise.finally(() => subscription.unsubscribe())
}

test('a failing job is reported without its message, also after a restart, until it succeeds', async () => {
  let isDown = true
  const mailer = defineParticipant({
    name: 'mailer',
    resource: memoryResource(),
    operations: {
      send(): void {
        if (isDown) throw refuse('mailbox-full', 'ann@example.com', { retryable: true })
      },
      plan(_: undefined, { after }): void {
        after<typeof mailer>('mailer').send()
        after<typeof mailer>('absent').send()
      },
    },
  })
  await using verdict = await startInProcess()
  const serve = () => mailer.serve({ world: verdict.world, onEvent: () => {}, settings: { drainMs: 10 } })
  const first = await serve()
  await using client = await connect<{ mailer: typeof mailer }>({ world: verdict.world, owner: 'test' })
  await client.transaction((tx) => tx.on('mailer').plan())
  const calls = () => expect.poll(async () => (await reportOf(verdict)).calls)
  const failing = { operation: 'send', code: 'mailbox-full' }
  await calls().toMatchObject({ failed: 0, due: expect.any(Number), failing })
  const report = await reportOf(verdict)
  expect(report).toMatchObject({ errors: [failing], branches: { failed: 0 } })
  expect(JSON.stringify(report)).not.toContain('ann@')

  await first.stop()
  await using _second = await serve()
  await calls().toMatchObject({ failing })
  isDown = false
  await calls().not.toHaveProperty('failing')
})

test('the client of a relay reports no activity, unlike that of an application', async () => {
  await using verdict = await startInProcess()
  const world = { ...verdict.world, process: 'here' }
  const senders: string[] = []
  const subscription = world.bus.subscribe('>', ({ subject, payload }) => {
    if (!subject.includes('hello')) return
    const { message } = decodePacket(payload)
    if (message.type === 'hello' && message.activity) senders.push(subject)
  })
  onTestFinished(() => subscription.unsubscribe())
  const from = {
    name: participantName('mailer'),
    accept(): never {
      throw new Error('The transaction of the relay fails.')
    },
  }
  const relay = await connectCallPassing({ world, participant: from.name, group: undefined })
  await relay.pass({ from, to: participantName('absent'), take: async () => [] })
  await relay.close()
  const client = await connect({ world, owner: 'shop' })
  await client.transaction((tx) => tx.on('absent')['send']?.(), { budgetMs: 50 }).catch(() => undefined)
  await client.close()
  await expect.poll(() => senders).toEqual([expect.stringContaining('shop')])
})

test('an instance reports its schedules with their next time', async () => {
  await using verdict = await startInProcess()
  const books = defineParticipant({
    name: 'books',
    resource: memoryResource(),
    operations: { close: (): void => undefined },
    schedules: { close: '0 3 * * *' },
  })
  await using _served = await books.serve({ world: verdict.world })
  const nextAtMs = expect.toSatisfy((ms: number) => new Date(ms).getUTCHours() === 3)
  await expect
    .poll(async () => (await reportOf(verdict)).schedules)
    .toEqual([{ operation: 'close', text: '0 3 * * * UTC', nextAtMs }])
})
