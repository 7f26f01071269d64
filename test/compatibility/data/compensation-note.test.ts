// Instances of 0.3.0 must be able to read the notes that this version stores with jobs, because they share the table
// and receive relayed jobs.

import { decodePayload, encodePayload, participantName } from '@verdict/protocol'
import { encodeCallRefusal, withStoringParticipant } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { z } from 'zod'

const name = z.string().regex(/^[a-z0-9-]{1,30}$/)
const label = z.string().min(1).max(64)

/** The schema of 0.3.0. Only its top level is strict. */
const noteOf030 = z.strictObject({
  calls: z.array(z.object({ participant: name, operation: z.object({ name: label, args: z.unknown() }) })).optional(),
  refusal: z
    .object({ code: label, message: z.string(), retryable: z.boolean(), participant: name, operation: label })
    .optional(),
})

const longName = participantName('payment-gateway-service-eu')

test('0.3.0 reads a refusal of this version without its new fields', () => {
  const known = { code: 'declined', message: 'No.', retryable: false, participant: longName, operation: 'charge' }
  const note = encodeCallRefusal({ ...known, key: 'id.1', deferredBy: 'checkout', byOperator: false })
  expect(noteOf030.parse(decodePayload(note, 'A note'))).toEqual({ refusal: known })
})

test('0.3.0 reads a compensation to which the storing participant has added its name', () => {
  const calls = [{ participant: 'orders', operation: { name: 'cancel', args: encodePayload(1, 'An input') } }]
  const note = decodePayload(withStoringParticipant(encodePayload({ calls }, 'A note'), longName), 'A note')
  expect(note).toMatchObject({ calls: [{ keeper: longName }] })
  expect(noteOf030.parse(note).calls).toMatchObject([{ participant: 'orders', operation: { name: 'cancel' } }])
})
