import type { InstanceId } from '@verdict/protocol'
import { offerMs } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import {
  newDelivery,
  newOffers,
  nextMessage,
  noteOffer,
  noteTurnedAway,
  offeringInstance,
} from '../src/core/instance-choice.ts'

test('H11: a request may go to another instance only if every message was turned away', () => {
  const delivery = newDelivery()
  expect([nextMessage(delivery), nextMessage(delivery)]).toEqual(['request', 'reminder'])
  expect([noteTurnedAway(delivery), noteTurnedAway(delivery)]).toEqual([false, true])
})

test('H11: an instance that has stopped making offers is dropped with the next offer of another one', () => {
  const offers = newOffers()
  noteOffer(offers, 'silent' as InstanceId, 0)
  noteOffer(offers, 'healthy' as InstanceId, offerMs)
  expect([0, 0.99].map((chance) => offeringInstance(offers, -1, chance))).toEqual(['healthy', 'healthy'])
})
