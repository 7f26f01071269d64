import type { Token } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { FakeGroup } from './fake-group.ts'

const store = { mark: 'a'.repeat(20) as Token, text: 'the PostgreSQL database payments at db1:5432' }
const moved = ['store', 'moved', 'payments', '--by', 'alice', '--because', 'a new cluster']

test('verdict store moved names the store that was shown, and shows the operator', async () => {
  const group = new FakeGroup({ leader: 'n1', store })
  const { code, out } = await group.run(...moved, '--yes')
  expect(code).toBe(0)
  expect(out).toMatch(/^store +the PostgreSQL database payments at db1:5432$/m)
  expect(out).toMatch(/^by +alice \(as ops\) at 2026-03-01T10:21:00.000Z: a new cluster$/m)
  expect(group.moves).toEqual([{ from: store.mark, by: 'alice', because: 'a new cluster' }])
})

test('verdict store moved without --yes changes nothing, shows the store, and exits with 5', async () => {
  const group = new FakeGroup({ leader: 'n1', store })
  const { code, out, err } = await group.run(...moved)
  expect({ code, moves: group.moves }).toEqual({ code: 5, moves: [] })
  expect(out).toContain(store.text)
  expect(err).toMatch(/^verdict: Nothing was done\. .*add --yes\.$/m)
})

test('before it is confirmed, verdict store moved warns of instances that are cut off (R42)', async () => {
  const errorsOf = async (...flags: string[]) =>
    (await new FakeGroup({ leader: 'n1', store }).run(...moved, ...flags)).err
  expect(await errorsOf()).toMatch(/duringOutage.*Stop every instance, or make that database read-only/)
  expect(await errorsOf('--yes')).not.toMatch(/duringOutage/) // scripts may take any output there for a failure
})

test('verdict store moved exits with 3 if no store is recorded, and with 4 without a leader', async () => {
  const { code, err } = await new FakeGroup({ leader: 'n1' }).run(...moved, '--yes')
  expect(code).toBe(3)
  expect(err).toContain('has no store recorded for payments')
  expect((await new FakeGroup().run(...moved, '--yes')).code).toBe(4)
})
