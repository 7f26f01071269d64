import { encodePayload, groupOf, participantName } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { makeNote, opened, TestDatabase } from './test-database.ts'

// PostgreSQL may run a sub-select of IN again for each row, and finds the next calls each time.
test('a branch of the relay takes no more calls than its limit, whatever plan the server chooses', async () => {
  await using testDb = await TestDatabase.make()
  const { resource, facts } = await testDb.startWithFacts()
  const called = participantName('mailer')
  const note = makeNote()
  const input = encodePayload({ order: 7 }, 'an input')
  const calls = Array.from({ length: 200 }, (_, n) => ({
    key: callKey(note.id, n + 1),
    operation: 'send',
    input,
    called,
  }))
  await (await opened(resource)).commit({ ...note, calls, rowAlways: false })
  for (const limit of [64, 1]) {
    const branch = await opened(resource)
    for (const way of ['hashjoin', 'mergejoin', 'hashagg', 'sort', 'material', 'memoize'])
      await branch.session.sql.query(`set local enable_${way} = off`)
    const options = { called, group: groupOf(note.id), limit, skip: 0, maxBytes: 1_000_000 }
    expect(await facts.calls?.take(branch.session, options)).toHaveLength(limit)
    await branch.rollback()
  }
  await resource.stop()
})
