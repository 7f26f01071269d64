import { connect } from '@nats-io/transport-node'
import { checkBooks } from '../transfer/books.ts'
import { chooseRows, type Row, type RowOptions, startRow } from './rows.ts'
import { shopStore } from './shop-store.ts'

interface MessageOptions extends RowOptions {
  readonly warmUp: number
  readonly orders: number
  readonly json: boolean
}

/** The averages for one order. */
interface Messages {
  readonly system: Row
  readonly ms: number
  readonly messages: number
  readonly betweenReplicas: number
  readonly others: number
  /** The other messages by the third token of their subjects, such as `call` or `vote`. */
  readonly kinds: Readonly<Record<string, number>>
}

/**
 * Prints the NATS messages of one order with one in flight. The row `servers` is not offered, because no token may
 * subscribe to all subjects.
 */
export async function benchMessages(options: MessageOptions): Promise<void> {
  const counted: Messages[] = []
  for (const row of chooseRows(options, ['before', 'verdict', 'single'], ['verdict']))
    counted.push(await countMessages(row, options))
  if (options.json) {
    for (const messages of counted) console.log(JSON.stringify(messages))
    return
  }
  const print = (what: string, cell: (messages: Messages) => string): void =>
    console.log(what.padEnd(24) + counted.map((messages) => cell(messages).padStart(9)).join(''))
  print('per order', ({ system }) => system)
  print('milliseconds', ({ ms }) => ms.toFixed(1))
  print('NATS messages', ({ messages }) => messages.toFixed(1))
  print('  between replicas', ({ betweenReplicas }) => betweenReplicas.toFixed(1))
  print('  others', ({ others }) => others.toFixed(1))
  for (const kind of new Set(counted.flatMap(({ kinds }) => Object.keys(kinds)).toSorted()))
    print(`    ${kind}`, ({ kinds }) => (kinds[kind] ?? 0).toFixed(1))
}

/** @throws Error if the leader changes meanwhile, or the books do not balance */
async function countMessages(row: Row, { before, warmUp, orders }: MessageOptions): Promise<Messages> {
  await using stack = new AsyncDisposableStack()
  const { system, nats } = await startRow(stack, row, before)
  if (nats === undefined) throw new Error('unreachable: each offered row has one NATS server')
  const listener = stack.adopt(await connect({ servers: nats.url }), (connection) => connection.close())
  await system.runExactly(warmUp, { inFlight: 8 })
  const leader = await system.leader()
  const totals = new Map<string, number>()
  const all = listener.subscribe('>', {
    callback(_error, { subject }) {
      const [, , kind = 'unknown'] = subject.split('.')
      totals.set(kind, (totals.get(kind) ?? 0) + 1)
    },
  })
  await listener.flush()
  const startedMs = performance.now()
  await system.runExactly(orders)
  const ms = (performance.now() - startedMs) / orders
  await all.drain()
  if (leader === undefined || leader.term !== (await system.leader())?.term)
    throw new Error(`The leader of ${row} changed while its messages were counted. Try again on a quieter machine.`)
  await checkBooks(row, system, shopStore)
  const { raft = 0, ...kinds } = Object.fromEntries([...totals].map(([kind, total]) => [kind, total / orders]))
  const others = Object.values(kinds).reduce((sum, count) => sum + count, 0)
  return { system: row, ms, messages: raft + others, betweenReplicas: raft, others, kinds }
}
