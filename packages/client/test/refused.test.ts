import { namespace, ownerName, subjects } from '@verdict/protocol'
import { type PublishOptions, systemClock, systemRandom, type World } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { Inbox } from '../src/requests/inbox.ts'
import { request } from '../src/requests/request.ts'

test('a request without a NATS permission fails with that, even if it was sent again before NATS reported it', async () => {
  const published: PublishOptions[] = []
  const bus = {
    subscribe: () => ({ unsubscribe: () => undefined }),
    publish: (_subject: string, _packet: Uint8Array, options: PublishOptions) => published.push(options),
  }
  const world = { clock: systemClock, random: systemRandom, bus } as unknown as World
  const nothing = (): void => undefined
  const instrumentation = { requestSent: nothing, requestOpened: nothing, requestClosed: nothing, unusable: nothing }
  const inbox = new Inbox(
    world,
    subjects(namespace()),
    ownerName('shop'),
    { onAnswer: nothing, onOffer: nothing, onLateAnswer: nothing },
    instrumentation as never,
  )
  const pending = request<object>(world, inbox, {
    subject: 'group',
    message: () => ({ type: 'stay', session: 5 }) as never,
    from: () => true,
    read: () => undefined,
    answersOnce: true,
    timing: { resendMs: 10, maxResendMs: 5_000, unreachableMs: 100, unreachableTimeoutMs: 60_000 },
    deadlineMs: systemClock.nowMs() + 60_000,
  })
  while (published.length < 2) await new Promise((resolve) => setTimeout(resolve, 1))
  published[0]?.onRefused?.(new Error('Permissions Violation'))
  expect(await pending).toMatchObject({ why: 'unreachable', unusableReply: { message: 'Permissions Violation' } })
})
