import { GroupClient } from '@verdict/admin'
import { defineParticipant } from '@verdict/participant'
import {
  type InstanceId,
  namespace,
  ownerName,
  ownerOf,
  participantName,
  type TransactionId,
  type TransactionNote,
  type TransactionNotes,
} from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'
import { SeededRandom } from '@verdict/runtime/simulated'
import { memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { pictureOfNotes } from '../src/picture/notes.ts'
import { drawText } from '../src/picture/text.ts'
import { runProgram } from '../src/program.ts'
import { id } from './samples.ts'

const reserve = (amount: number, { table }: SimulatedSession) => table.add('reserved', amount, { min: 0 })
const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations: { reserve } })
const payments = defineParticipant({ name: 'payments', resource: memoryResource(), operations: { reserve } })

const start = () => startInProcess({ participants: { stock, payments } })
let verdict: Awaited<ReturnType<typeof start>>
beforeAll(async () => {
  verdict = await start()
})
afterAll(() => verdict.stop())

async function run(...args: readonly string[]) {
  let out = ''
  let err = ''
  const terminal = {
    out: (text: string) => {
      out += text
    },
    err: (text: string) => {
      err += text
    },
    paint: (_: string, text: string) => text,
  }
  const code = await runProgram(args, '1.2.3', {
    terminal,
    wallMs: () => Date.now(),
    random: systemRandom,
    withGroupClient: async (_, use) => use(new GroupClient(verdict.world, namespace(), ownerName('cli'))),
  })
  return { code, out, err }
}

test('verdict txn show --picture draws a real transaction by the notes of its leader', async () => {
  const { receipt } = await verdict.client.transaction(
    async (tx) => {
      await tx.on('stock').reserve(1)
      await tx.on('payments').reserve(1)
    },
    { wait: 'applied' },
  )
  const { code, out } = await run('txn', 'show', receipt.id, '--picture')
  expect({ code, out }).toMatchObject({ code: 0 })
  expect(out).toMatch(
    inOrder(
      'first call',
      'commit',
      'prepare',
      'vote: prepared',
      'COMMITTED: on a majority of disks',
      'outcome: committed',
    ),
  )
  expect(out).toMatch(
    inOrder('outcome: committed', 'applied: committed', 'answer: committed', 'Clocks, in ms: stock ±'),
  )
  const unknown = await run('txn', 'show', verdict.client.newId(), '--picture')
  expect(unknown.code).not.toBe(0)
  expect(unknown.err).toContain('the leader has no notes on this transaction')
})

test('a picture shows where another leader resumed, missing replies, and replies without times', () => {
  const orders = participantName('orders')
  const old = participantName('old')
  const notes = [
    { atMs: 1, what: 'resume', participant: orders },
    { atMs: 2, what: 'prepare', participant: orders },
    { atMs: 2, what: 'prepare', participant: old },
    { atMs: 3, what: 'vote', detail: 'prepared', participant: old, instance: 'a' as InstanceId },
    { atMs: 9, what: 'of a later version', detail: 'word' },
  ]
  expect(
    drawText(pictureOfNotes({ id: id(1), sinceMs: 0, notes }, 'n2'))
      .split('\n')
      .slice(2),
  ).toEqual([
    '     ms    orders     old        n2',
    '    0.0       │         │         ●     resumed, because orders asked for the outcome',
    '    1.0       ✕───────────────────┤     prepare (no reply)',
    '    1.0       │         ◀─────────┤     prepare',
    '    2.0       │         ├─────────▶     vote: prepared',
    '    8.0       │         │         ●     of a later version word',
    '',
    'Clocks, in ms: old ±?',
    '',
  ])
})

/**
 * The notes of an order whose client has asked for the votes. All clocks agree, and the commit request arrives after
 * the first vote was sent.
 */
function sealedOrder(...ofStock: readonly TransactionNote[]): readonly string[] {
  const orders = { participant: participantName('orders'), instance: 'a' as InstanceId }
  const notes = [
    { atMs: 15, what: 'relayed', participant: atStock.participant, called: orders.participant, detail: 'orders.note' },
    { atMs: 15, what: 'commit' },
    { atMs: 15, what: 'seal', participant: orders.participant },
    { atMs: 15, what: 'seal', participant: atStock.participant },
    { atMs: 15, what: 'vote', detail: 'prepared', ...orders, times: [0, 10, 14, 1] },
    ...ofStock,
    { atMs: 30, what: 'decide', detail: 'committed' },
    { atMs: 30, what: 'outcome', detail: 'committed', participant: orders.participant },
    { atMs: 52, what: 'ack', detail: 'committed', ...orders, times: [30, 31, 32] },
  ]
  const ofOrders = id(1).replace(`_${ownerOf(id(1))}_`, '_orders_') as TransactionId
  return drawText(pictureOfNotes({ id: ofOrders, sinceMs: 0, notes }, 'n1'))
    .split('\n')
    .slice(2, -3)
}

const atStock = { participant: participantName('stock'), instance: 'b' as InstanceId }

test('a picture has the commit request and then one row for all seals, even if a seal arrived first', () => {
  expect(sealedOrder({ atMs: 17, what: 'vote', detail: 'prepared', ...atStock, times: [0, 12, 17, 5] })).toEqual([
    '     ms    client    orders    stock       n1',
    '    0.0       │         ●         │         │     first call',
    '    4.0       │         ┃         ●         │     first call',
    '    9.0       │         ◀─────────┤         │     called earlier: orders.note',
    '    9.0       ├─────────────────────────────▶     commit',
    '    9.0       ├─────────▶─────────▶         │     seal',
    '   13.0       │         ├───────────────────▶     vote: prepared',
    '   16.0       │         ┃         ├─────────▶     vote: prepared',
    '   29.0       │         ┃         ┃         ●     COMMITTED: on a majority of disks',
    '   29.0       │         ◀───────────────────┤     outcome: committed',
    '   31.0       │         ├───────────────────▶     applied: committed',
  ])
})

test('a picture shows a seal without a reply, and the repeated commit request and the prepare that follow', () => {
  const lines = sealedOrder(
    { atMs: 20, what: 'commit' },
    { atMs: 20, what: 'prepare', participant: atStock.participant },
    { atMs: 24, what: 'vote', detail: 'prepared', ...atStock, times: [20, 21, 23, 5] },
  )
  expect(lines.slice(4, 11)).toEqual([
    '    9.0       ├─────────────────────────────▶     commit',
    '    9.0       ├─────────▶         ┃         │     seal',
    '    9.0       ├───────────────────✕         │     seal (no reply)',
    '   13.0       │         ├───────────────────▶     vote: prepared',
    '   19.0       ├─────────────────────────────▶     commit',
    '   19.0       │         ┃         ◀─────────┤     prepare',
    '   22.0       │         ┃         ├─────────▶     vote: prepared',
  ])
})

function inOrder(...words: readonly string[]): RegExp {
  return new RegExp(words.join('[^]*'))
}

/** Two services whose clocks differ from the leader's: what really happened, and what the leader noted of it. */
function noted(random: SeededRandom): {
  readonly notes: TransactionNotes
  readonly truth: ReadonlyMap<string, number>
} {
  const truth = new Map<string, number>()
  const notes: TransactionNote[] = []
  for (const name of ['stock', 'payments']) {
    const participant = participantName(name)
    const instance = `${name}-instance` as InstanceId
    const aheadMs = random.between(0, 1_000_000)
    let nowMs = 500_000
    for (const [request, reply] of [
      ['prepare', 'vote'],
      ['outcome', 'ack'],
    ] as const) {
      const sentMs = nowMs
      const arrivedMs = sentMs + random.between(0, 20)
      const repliedMs = arrivedMs + random.between(0, 20)
      nowMs = repliedMs + random.between(0, 20)
      const times = [sentMs, arrivedMs + aheadMs, repliedMs + aheadMs]
      notes.push({ atMs: sentMs, what: request, participant })
      notes.push({ atMs: nowMs, what: reply, detail: 'prepared', participant, instance, times })
      truth.set(`${name} ${request}`, arrivedMs).set(`${name} ${reply}`, repliedMs)
    }
  }
  return { notes: { id: id(1), sinceMs: 0, notes: notes.toSorted((one, other) => one.atMs - other.atMs) }, truth }
}

test('the error of each time in a picture is within the stated uncertainty, however the clocks differ', () => {
  const random = new SeededRandom(1)
  for (let example = 0; example < 500; example += 1) {
    const { notes, truth } = noted(random)
    const { lanes, events } = pictureOfNotes(notes, 'n1')
    let checked = 0
    for (const event of events) {
      if (event.kind !== 'message') continue
      const isRequest = event.from === 'n1'
      const lane = lanes.find(({ name }) => name === (isRequest ? event.to : event.from))
      const what = isRequest ? event.text : event.text.replace(/:.*/, '').replace('applied', 'ack')
      const trueMs = truth.get(`${lane?.name} ${what}`) ?? Number.NaN
      const drawnMs = (isRequest ? event.arrived : event.at) ?? Number.NaN
      expect(Math.abs(drawnMs - trueMs)).toBeLessThanOrEqual((lane?.uncertainMs ?? 0) + 1e-6)
      checked += 1
    }
    expect(checked).toBe(8)
  }
})
