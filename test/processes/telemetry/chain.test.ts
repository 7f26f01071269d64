import { context, ROOT_CONTEXT, trace } from '@opentelemetry/api'
import { allowRefusal, connect } from '@verdict/client'
import { type CallContext, defineParticipant, refuse } from '@verdict/participant'
import { decodePacket } from '@verdict/protocol'
import { memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import { expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { overrideMembers } from '../../crash-points/tapped-participant.ts'
import { picture, seenOf } from './picture.ts'
import { Recorded } from './recorded.ts'

const defineLedger = () =>
  defineParticipant({
    name: 'ledger',
    resource: memoryResource(),
    callers: ['orders', 'stock'],
    operations: { book: (cents: number, { table }: SimulatedSession) => table.add('booked', cents) },
  })

interface Chain {
  /** Runs the call that stock makes. */
  readonly inStock?: (call: () => Promise<number>) => Promise<number>
  /** Whether stock starts before the SDK, and so records nothing. */
  readonly isStockUntraced?: boolean
  readonly lostResults?: number
}

/** Commits orders → stock → ledger, and returns the picture of its calls. */
async function traceChain({ inStock = (call) => call(), isStockUntraced = false, lostResults = 0 }: Chain) {
  await using verdict = await startInProcess()
  const { world } = verdict
  const sell = (cents: number, { on }: CallContext) =>
    inStock(() => on<ReturnType<typeof defineLedger>>('ledger').book(cents))
  const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations: { sell } })
  await using serving = new AsyncDisposableStack()
  if (isStockUntraced) serving.use(await stock.serve({ world }))
  using recorded = new Recorded()
  if (!isStockUntraced) serving.use(await stock.serve({ world }))
  serving.use(await defineLedger().serve({ world }))
  let results = 0
  const bus = overrideMembers(world.bus, {
    publish(subject, payload, options) {
      const isLost = decodePacket(payload).message.type === 'relayed' && ++results <= lostResults
      if (!isLost) world.bus.publish(subject, payload, options)
    },
  })
  // The client repeats a call only after a lost result, however busy the machine is.
  let slowdown = 1
  const clock = overrideMembers(world.clock, {
    after: (delayMs, callback) => world.clock.after(slowdown * delayMs, callback),
  })
  await using client = await connect({ owner: 'orders', world: { ...world, bus, clock } })
  if (lostResults === 0) slowdown = 20
  await client.transaction((tx) => tx.on<typeof stock>('stock').sell(30))
  await until(() => recorded.open === 0, 25_000) // an idle branch would end after 30 s
  const calls = recorded.spans.filter(({ name }) => /transaction|sell|book|own/.test(name))
  return { calls: picture(calls.map(seenOf)).replace(/ {2}mode=.*/, ''), recorded: recorded.spans }
}

test('a delegated call is a child of the span of the calling operation, and its server span names the caller', async () => {
  expect((await traceChain({})).calls).toBe(`trace 1
└─ transaction  INTERNAL of client
   └─ stock/sell  CLIENT of client
      └─ stock/sell  SERVER of participant
         └─ ledger/book  CLIENT of client
            └─ ledger/book  SERVER of participant  caller=stock
`)
})

test('a delegated call is a child of a span that the operation has started', async () => {
  const { calls } = await traceChain({
    inStock: (call) => trace.getTracer('stock').startActiveSpan('own', (span) => call().finally(() => span.end())),
  })
  expect(calls).toContain(`
      └─ stock/sell  SERVER of participant
         └─ own  INTERNAL of stock
            └─ ledger/book  CLIENT of client
`)
})

test('a delegated call of a service without an SDK is a child of the call to that service', async () => {
  // Without an SDK there is no context manager either, so no span is ever active.
  const { calls } = await traceChain({ isStockUntraced: true, inStock: (call) => context.with(ROOT_CONTEXT, call) })
  expect(calls).toBe(`trace 1
└─ transaction  INTERNAL of client
   └─ stock/sell  CLIENT of client
      └─ ledger/book  CLIENT of client
         └─ ledger/book  SERVER of participant  caller=stock
`)
})

test('a delegated call stays in the trace of its transaction if the operation has started another trace', async () => {
  const { calls } = await traceChain({
    inStock: (call) =>
      trace.getTracer('stock').startActiveSpan('own', { root: true }, (span) => call().finally(() => span.end())),
  })
  expect(calls).toContain(`
      └─ ledger/book  CLIENT of client
         └─ ledger/book  SERVER of participant  caller=stock

trace 2
└─ own  INTERNAL of stock
`)
})

test('a repeated delegation adds no span to the delegated call, and leaves none open', async () => {
  const { recorded } = await traceChain({ lostResults: 1 })
  const eventsOf = (name: string) =>
    recorded.filter((span) => span.name === name).map(({ events }) => [...new Set(events.map((event) => event.name))])
  expect(eventsOf('ledger/book')).toHaveLength(2)
  expect(eventsOf('stock/sell').slice(0, 2)).toEqual([['resent'], ['repeated']])
})

test('a refusal that the caller survives shows at both services', async () => {
  await using verdict = await startInProcess()
  using recorded = new Recorded()
  const operations = { debit: () => Promise.reject(refuse('declined')) }
  const wallet = defineParticipant({ name: 'wallet', resource: memoryResource(), operations })
  await using _ = await wallet.serve({ world: verdict.world })
  await using client = await connect({ owner: 'orders', world: verdict.world })
  await client.transaction((tx) =>
    allowRefusal('declined', () => tx.on<typeof wallet>('wallet').debit()).catch(() => 0),
  )
  await until(() => recorded.open === 0, 25_000)
  const calls = recorded.spans.filter(({ name }) => name === 'wallet/debit')
  expect(calls.map(({ attributes }) => attributes['verdict.reason.code'])).toEqual(['declined', 'declined'])
})
