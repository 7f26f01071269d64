// What an attempt does whatever its resource is.
import { AsyncResource } from 'node:async_hooks'
import { request } from 'node:http'
import { spanAttributes, spanNames } from '@verdict/protocol/telemetry'
import axios from 'axios'
import * as undici from 'undici'
import { afterCommit } from 'verdict'
import { afterAll, expect, test } from 'vitest'
import { Recorded } from '../../../packages/participant/test/recorded.ts'
import { type Service, Stage } from './stage.ts'
import { memoryStore } from './stores.ts'

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())
const recorded = end.use(new Recorded())
const stage = await Stage.start(end, memoryStore)

const name = 'Idempotency-Key'
const method = 'POST'

const withFetch = (url: string, headers: NonNullable<RequestInit['headers']>): Promise<unknown> =>
  fetch(url, { method, headers })
const withUndici = (url: string, headers: undici.Dispatcher.RequestOptions['headers']): Promise<unknown> =>
  undici.request(url, { method, headers: headers ?? null }).then(({ body }) => body.dump())

function withNode(url: string, headers: Record<string, string | string[]> | string[], late?: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, headers }, (response) => response.resume().on('end', resolve))
    if (late !== undefined) sent.setHeader(name, late)
    sent.on('error', reject).end()
  })
}

const forms: Record<string, (url: string, key: string) => Promise<unknown>> = {
  'an object for fetch': (url, key) => withFetch(url, { [name]: key }),
  'Headers for fetch': (url, key) => withFetch(url, new Headers({ [name]: key })),
  'pairs for fetch': (url, key) => withFetch(url, [[name, key]]),
  'a Request for fetch': (url, key) => fetch(new Request(url, { method, headers: { [name]: key } })),
  'an object for undici': (url, key) => withUndici(url, { [name.toUpperCase()]: key }),
  'several values for undici': (url, key) => withUndici(url, { accept: ['a/b', 'c/d'], [name]: [key] }),
  'a flat list for undici': (url, key) => withUndici(url, ['accept', name, name, key]),
  'a Map for undici': (url, key) => withUndici(url, new Map([[name, key]])),
  'an object for node:http': (url, key) => withNode(url, { [name]: key }),
  'several values for node:http': (url, key) => withNode(url, { [name]: [key] }),
  'a flat list for node:http': (url, key) => withNode(url, ['host', new URL(url).host, name, key]),
  'an object for axios': (url, key) => axios.post(url, {}, { headers: { [name]: key }, proxy: false }),
}

test.each(Object.entries(forms))(
  'a request uses the network only if its Idempotency-Key has the key of the call, given as %s (H13)',
  async (_, send) => {
    stage.network.length = 0
    const url = (counter: string): string => stage.url('ledger', counter, () => stage.ledger.add(counter))
    const ending = await stage.run(async (counter, { key }) => {
      await send(url('with-key'), key)
      await send(url(counter), 'another-key')
    })
    expect([ending, stage.network]).toEqual([{ state: 'done', runs: 1, market: 1, ledger: 1 }, ['with-key']])
  },
)

test('a request of node:http takes part if it gets the key only by setHeader, after it has got its socket', async () => {
  stage.network.length = 0
  const ending = await stage.run((counter, { key }) =>
    withNode(
      stage.url('ledger', counter, () => stage.ledger.add(counter)),
      {},
      key,
    ),
  )
  expect([ending, stage.network]).toEqual([{ state: 'done', runs: 1, market: 1, ledger: 1 }, []])
})

test('the span of the transaction is a child of the span of its attempt', async () => {
  let id: unknown
  const job = await stage.defer(async (counter, { on }) => {
    id = await on<Service>('ledger').run(stage.step(counter, (_, called) => called.id))
  })
  await stage.ending(job)
  const attempt = recorded.spans.find(({ attributes }) => attributes[spanAttributes.callKey] === job.key)
  const children = recorded.spans.filter((span) => span.parentSpanContext?.spanId === attempt?.spanContext().spanId)
  const transactions = children.filter((span) => span.name === spanNames.transaction)
  expect(transactions.map(({ attributes }) => attributes[spanAttributes.transaction])).toEqual([id])
})

test('a late afterCommit runs if the branch learns of the commit before the attempt does', async () => {
  const seen: string[] = []
  const job = await stage.defer(async (counter, { on }) => {
    await on<Service>('ledger').run(stage.step(counter, () => stage.ledger.add(counter)))
    const late = AsyncResource.bind(() => afterCommit(() => seen.push('late')))
    stage.isLost = ({ type }) => type === 'decided'
    afterCommit(() => {
      late()
      stage.isLost = undefined
    })
  })
  expect([await stage.ending(job), seen]).toEqual([{ state: 'done', runs: 1, market: 1, ledger: 1 }, ['late']])
})
