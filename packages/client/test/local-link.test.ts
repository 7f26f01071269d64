import { decodePacket, namespace, ownerName, subjects } from '@verdict/protocol'
import { systemClock, systemRandom, type World } from '@verdict/runtime'
import { LocalLink } from '@verdict/runtime/internal'
import { expect, test } from 'vitest'
import { Inbox } from '../src/requests/inbox.ts'
import { Instrumentation } from '../src/telemetry/instrumentation.ts'

test('a service that is cut off from NATS sends no seal to its own instance (R35)', async () => {
  const lost: string[] = []
  const bus = {
    maxPayloadBytes: 1_000,
    subscribe: () => ({ unsubscribe: () => undefined }),
    publish: (subject: string) => lost.push(subject),
  }
  const nothing = (): void => undefined
  const link = new LocalLink()
  const inbox = new Inbox(
    { clock: systemClock, random: systemRandom, bus } as unknown as World,
    subjects(namespace()),
    ownerName('shop'),
    { onAnswer: nothing, onOffer: nothing, onLateAnswer: nothing },
    new Instrumentation(systemClock, false),
    link,
  )
  const first = new Promise<Uint8Array>((resolve) => link.listen('own', ({ payload }) => resolve(payload)))
  inbox.sendAlong(1, 'own', { type: 'seal' } as never)
  inbox.notify('own', { type: 'present' })
  expect(lost).toEqual(['own'])
  expect(decodePacket(await first).message).toEqual({ type: 'present' })
})
