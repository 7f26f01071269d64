import { decodePayload, encodePayload, ownerName, type Revision } from '@verdict/protocol'
import type { SeededRandom } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { FakeGroup, nowMs } from './fake-group.ts'
import { controls, examples, randomText } from './random-text.ts'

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
    name: 'rate',
    value: 5,
    revision: 8,
  })
})

test('verdict setting set requires both --by and --because, or neither', async () => {
  const { code, err } = await new FakeGroup({ leader: 'n1' }).run('setting', 'set', 'rate', '5', '--by', 'alice')
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining('--by NAME and --because TEXT') })
})

const jsonValues = [null, true, 0, -5, -1.5e-7, -1e21, 2 ** 60, Number.MAX_VALUE, '5', 'line 1\nline 2']

const otherValues = [
  undefined,
  Number.NaN,
  Number.NEGATIVE_INFINITY,
  -0,
  5n,
  new Date(nowMs),
  new Map([['a', 1]]),
  new Set([1]),
  Buffer.of(1),
  Uint8Array.of(1),
]

function randomJson(random: SeededRandom, depth = 2): unknown {
  const kind = random.pick(depth === 0 ? ['text', 'constant'] : ['text', 'list', 'object'])
  if (kind === 'text') return randomText(random)
  if (kind === 'constant') return random.pick(jsonValues)
  const items = Array.from({ length: random.integer(0, 3) }, () => randomJson(random, depth - 1))
  return kind === 'list' ? items : Object.fromEntries(items.map((item) => [randomText(random), item]))
}

/**
 * Passes the output of `setting get` to `setting set`. Returns both results and the values that were sent to the group.
 */
async function getAndSet(value: unknown, edit = (text: string) => text) {
  const entry = { mark: 7 as Revision, value: encodePayload(value, 'A value') }
  const group = new FakeGroup({ leader: 'n1', keys: { 'setting/motd': [entry] } })
  const get = await group.run('setting', 'get', 'motd')
  const set = await group.run('setting', 'set', 'motd', edit(get.out.trim()))
  const sent = group.sessionOperations.map((each) => 'value' in each && each.value && decodePayload(each.value, 'it'))
  return { get, set, sent }
}

test('verdict setting set stores the same JSON value that get has printed, and neither prints a control character', async () => {
  for (const value of [...jsonValues, ...examples(20).map((random) => randomJson(random))]) {
    const { get, set, sent } = await getAndSet(value)
    expect({ sent, err: get.err + set.err, out: set.out }).toEqual({ sent: [value], err: '', out: get.out })
    expect(get.out).not.toMatch(controls)
  }
})

test('verdict setting set refuses the output of get for a value that JSON cannot represent', async () => {
  for (const value of [...otherValues, { list: [{ until: new Date(nowMs) }] }]) {
    const { get, set, sent } = await getAndSet(value)
    expect(get).toMatchObject({ code: 0, err: expect.stringContaining('JSON cannot represent') })
    expect({ ...set, sent }).toMatchObject({ code: 5, err: expect.stringContaining('Nothing was changed'), sent: [] })
  }
  expect((await getAndSet(5n, () => '6')).sent).toEqual([6])
})
