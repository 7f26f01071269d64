/** A function that ignores dispatchers stands in for the `fetch` of Deno. */
import { connect } from '@verdict/client'
import { outside } from '@verdict/context'
import { defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { fetch as undiciFetch } from 'undici'
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { guardDenoFetch } from '../../context/src/http/guard-deno-fetch.ts'
import { joinHttp } from '../src/index.ts'

const stock = 'http://stock.invalid'
const post = { method: 'POST' }
const network = vi.fn<typeof fetch>(() => Promise.resolve(new Response()))
const cleanup = new AsyncDisposableStack()
cleanup.use(
  await startInProcess({ participants: { stock: defineParticipant({ name: 'stock', resource: memoryResource() }) } }),
)
const verdict = cleanup.use(await connect({ owner: 'orders' }))
Object.assign(process.versions, { deno: '9.1.0' })
globalThis.fetch = network
joinHttp({ stock }, { strict: true })

beforeEach(() => void network.mockClear())
afterAll(() => cleanup.disposeAsync())

test.each([
  ['a string', () => fetch(stock, post)],
  ['a URL', () => fetch(new URL(stock), { method: 'delete' })],
  ['a Request', () => fetch(new Request(stock, post))],
])('a write to a declared service is not sent, and aborts its transaction: %s', async (_, send) => {
  await expect(verdict.transaction(() => send().catch(() => undefined))).rejects.toThrow('The fetch of Deno')
  expect(network).not.toHaveBeenCalled()
})

test('a read of a declared service is refused in a snapshot', async () => {
  await expect(verdict.snapshot(['stock'], () => fetch(stock))).rejects.toThrow('The fetch of Deno')
  expect(network).not.toHaveBeenCalled()
})

test('reads, requests to other origins and requests outside a transaction are sent', async () => {
  await fetch(stock, post)
  await verdict.transaction(async () => {
    await fetch(stock)
    await outside(() => fetch(stock, post))
    void fetch('http://logs.invalid', post)
  })
  expect(network).toHaveBeenCalledTimes(4)
})

test("undici's fetch is not wrapped if the application has made it the global one", () => {
  vi.stubGlobal('fetch', undiciFetch)
  onTestFinished(() => void vi.unstubAllGlobals())
  guardDenoFetch()
  expect(fetch).toBe(undiciFetch)
})
