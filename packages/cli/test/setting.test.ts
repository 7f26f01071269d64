import { encodePayload, ownerName, type Revision } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { FakeGroup, nowMs } from './fake-group.ts'

const changed = { by: 'alice', as: ownerName('ops'), because: 'shard a is full', atMs: nowMs }
const keys = {
  'setting/orders/routing': [{ mark: 7 as Revision, value: encodePayload('b', 'A value'), changed }],
  'setting/rate': [{ mark: 8 as Revision, value: encodePayload(5, 'A value') }],
}

test('verdict setting shows the operator and reason of a change, if they were recorded', async () => {
  const group = new FakeGroup({ leader: 'n1', keys })
  const { out } = await group.run('setting', 'list')
  expect(out.split('\n').map((line) => line.trimEnd())).toEqual([
    'SETTING         REVISION  VALUE  CHANGED',
    'orders/routing         7  "b"    by alice (as ops) at 2026-03-01T10:21:00.000Z: shard a is full',
    'rate                   8  5',
    '',
  ])
  expect(JSON.parse((await group.run('setting', 'get', 'rate', '--json')).out)).toEqual({
    ...{ name: 'rate', value: 5, revision: 8 },
  })
})

test('verdict setting set requires both --by and --because, or neither', async () => {
  const { code, err } = await new FakeGroup({ leader: 'n1' }).run('setting', 'set', 'rate', '5', '--by', 'alice')
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining('--by NAME and --because TEXT') })
})
