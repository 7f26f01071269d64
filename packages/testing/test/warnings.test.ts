import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { connect, type Verdict } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'

const end = new AsyncDisposableStack()
const server = createServer((_, response) => response.end('ok'))
const warned = collectWarnings()
let client: Verdict

const participant = defineParticipant({
  name: 'payments',
  resource: memoryResource(),
  operations: {
    notify: {
      input: z.string(),
      run: async (url) => (await fetch(url)).text(),
    },
    charge: { input: z.undefined(), run: () => 'charged' },
  },
})
type Payments = typeof participant

beforeAll(async () => {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  end.defer(() => void server.close())
  const { world } = end.use(await startInProcess())
  end.use(await participant.serve({ world }))
  client = end.use(await connect({ world, owner: 'test' }))
})
afterAll(() => end.disposeAsync())

const warningsWith = (code: string): string[] =>
  warned.mock.calls.flatMap(([text, options]) =>
    typeof options === 'object' && 'code' in options && options.code === code ? [String(text)] : [],
  )

test('an HTTP request from an operation causes one warning, and succeeds', async () => {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/?secret`
  for (let round = 0; round < 2; round += 1) {
    const { value } = await client.transaction((tx) => tx.on<Payments>('payments').notify(url))
    expect(value).toBe('ok')
  }
  await (await fetch(url)).text()
  expect(warningsWith('VERDICT_REQUEST')).toEqual([expect.stringMatching(/^payments\.notify sends an HTTP request/)])
})

test('an HTTP request from a transaction callback causes one warning', async () => {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  const before = warningsWith('VERDICT_REQUEST')
  for (let round = 0; round < 2; round += 1) await client.transaction(async () => (await fetch(url)).text())
  await (await fetch(url)).text()
  const since = warningsWith('VERDICT_REQUEST').slice(before.length)
  expect(since).toEqual([expect.stringMatching(/^The transaction callback sends an HTTP request/)])
})
