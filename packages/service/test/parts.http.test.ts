/** The parts of a service know the request that they answer, as `startService` does. */
import { createServer, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { ClientError, connect } from '@verdict/client'
import { startInProcess } from '@verdict/testing'
import { expect, test } from 'vitest'
import { listen } from '../../http/test/network.ts'

test('a client of connect does not retry a callback while a multipart form is arriving', async () => {
  await using stack = new AsyncDisposableStack()
  stack.use(await startInProcess())
  const verdict = stack.use(await connect({ owner: 'imports' }))
  let attempts = 0
  const work = (): void => {
    attempts += 1
    if (attempts === 1) throw new ClientError('unavailable', 'A retry would succeed.')
  }
  const server = createServer((_, response) => {
    verdict.transaction(work, { retry: 'retryable' }).then(
      () => response.end('committed'),
      (error: Error) => response.end(error.message),
    )
  })
  const headers = { 'content-type': 'multipart/form-data; boundary=part' }
  const upload = request(await listen(stack, server), { method: 'POST', headers })
  stack.defer(() => void upload.destroy())
  const answer = new Promise<string>((resolve) => upload.once('response', (response) => resolve(text(response))))
  upload.write('--part\r\n')
  expect([await answer, attempts]).toEqual([expect.stringContaining('a multipart form was still arriving'), 1])
})
