import { encodePayload } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { afterAll, expect, test } from 'vitest'
import { makeNote, opened, TestDatabase } from './test-database.ts'

const testDb = await TestDatabase.make()
afterAll(() => testDb[Symbol.asyncDispose]())

const trace = { traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`, tracestate: 'shop=🦁' }

test.for([
  ['UTF8', 'Grüße 🦁'],
  ['LATIN1', 'Gr??e ?'],
  ['WIN1252', 'Gr??e ?'],
] as const)('a database in %s stores the records of a call with any text', async ([encoding, stored]) => {
  const name = encoding.toLowerCase()
  await testDb.sql(`create database ${name} encoding '${encoding}' locale 'C' template template0`)
  const connectionString = new URL(name, testDb.server.url).href
  const { resource, facts } = await testDb.startWithFacts({ connectionString })
  const note = makeNote()
  const input = encodePayload({}, 'an input')
  const [first, second, third] = [callKey(note.id, 1), callKey(note.id, 2), callKey(note.id, 3)]
  const calls = [first, second, third].map((key) => ({ key, operation: 'charge', input }))
  const branch = await opened(resource)
  expect(await branch.commit({ ...note, trace, calls, rowAlways: true })).toEqual({ kind: 'committed' })

  const declined = (message: string) => ({ code: 'declined', message, retryable: false })
  const attempt = { tries: 1, forgiven: 0, isCounted: false }
  await facts.calls?.settle({ ...attempt, key: first }, { state: 'failed', reason: declined('Grüße 🦁') })
  await facts.calls?.bulk?.stop([second], declined('Grüße 🦁'))
  await facts.calls?.settle({ ...attempt, key: third }, { state: 'failed', reason: declined('Grüße') })
  const text = "select reason ->> 'message' as message from verdict.call where state = 'failed' order by key"
  expect(await testDb.sql(text, connectionString)).toEqual([stored, stored, 'Grüße'].map((message) => ({ message })))
})
