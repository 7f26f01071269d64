// Uploads and downloads arrive in pieces, each in the context of its socket.
import { EventEmitter, once } from 'node:events'
import { createServer, get, type IncomingMessage, request } from 'node:http'
import { connect, createServer as createHttp2Server } from 'node:http2'
import { Duplex, PassThrough, Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGzip, constants as zlib } from 'node:zlib'
import axios from 'axios'
import busboy from 'busboy'
import got from 'got'
import nodeFetch from 'node-fetch'
import { request as undiciRequest } from 'undici'
import { inTransaction, outside, startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { AmbientStore } from '../../../packages/testing/test/ambient-store.ts'
import { listen } from './reports.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
running.use(await startInProcess({ participants: {} }))
const store = new AmbientStore()
const verdict = running.use(await startService({ name: 'orders', database: store.resource }))

/** A message whose head has arrived, and the end at which its body is written. */
interface Message {
  readonly incoming: Readable
  readonly body: Writable
}

async function upload(): Promise<Message> {
  const server = createServer()
  const body = request({ port: await listen(server), host: '127.0.0.1', method: 'POST' }).on('error', () => {})
  onTestFinished(() => void body.destroy())
  body.flushHeaders()
  return { body, incoming: (await once(server, 'request'))[0] }
}

async function fileOfForm(): Promise<Message> {
  const { incoming, body } = await upload()
  const form = incoming.pipe(busboy({ headers: { 'content-type': 'multipart/form-data; boundary=end' } }))
  body.write('--end\r\ncontent-disposition: form-data; name="rows"; filename="rows.csv"\r\n\r\n0')
  const file = new PassThrough({ flush: (done) => done(null, '\r\n--end--') })
  file.pipe(body)
  return { body: file, incoming: (await once(form, 'file'))[1] }
}

async function download(open: (url: string) => Promise<Readable>, encoding = 'identity'): Promise<Message> {
  const server = createServer()
  const opening = open(`http://127.0.0.1:${await listen(server)}`)
  const [, response] = await once(server, 'request')
  const body = encoding === 'gzip' ? createGzip({ flush: zlib.Z_SYNC_FLUSH }) : new PassThrough()
  body.pipe(response.setHeader('content-encoding', encoding))
  body.write('0')
  return { body, incoming: await opening }
}

/** These clients can return a stream of their own instead of Node's message. */
const clients: Record<string, (url: string) => Promise<Readable>> = {
  axios: async (url) => (await axios.get(url, { responseType: 'stream', proxy: false })).data,
  'axios with a size limit': async (url) =>
    (await axios.get(url, { responseType: 'stream', proxy: false, maxContentLength: 100 })).data,
  'node-fetch': async (url) => (await nodeFetch(url)).body as Readable,
  got: async (url) => got.stream(url),
  fetch: async (url) => Readable.fromWeb((await fetch(url)).body as never),
}

async function overHttp2(side: 'request' | 'stream' | 'response'): Promise<Message> {
  const server = createHttp2Server()
  const session = connect(`http://127.0.0.1:${await listen(server)}`)
  onTestFinished(() => session.destroy())
  const stream = session.request({ ':method': 'POST' })
  const [incoming, response] = await once(server, 'request')
  if (side === 'response') return { incoming: stream, body: response }
  return { incoming: side === 'stream' ? incoming.stream : incoming, body: stream }
}

const messages: Record<string, () => Promise<Message>> = {
  'an upload': upload,
  'an upload over HTTP/2': () => overHttp2('request'),
  'a stream of an HTTP/2 server': () => overHttp2('stream'),
  'a download': () => download((url) => new Promise<IncomingMessage>((resolve) => get(url, resolve))),
  'a download of undici': () => download(async (url) => (await undiciRequest(url)).body),
  'a download over HTTP/2': () => overHttp2('response'),
  'a file of a multipart form': fileOfForm,
}
for (const [client, open] of Object.entries(clients)) {
  messages[`a download of ${client}`] = () => download(open)
  messages[`gzip data of ${client}`] = () => download(open, 'gzip')
}

test.for(Object.keys(messages))('every piece of %s is written in the transaction that reads it', async (name) => {
  const { incoming, body } = await (messages[name] as () => Promise<Message>)()
  const seen: boolean[] = []
  const progress = new EventEmitter()
  const writer = new Writable({
    write(piece, _, done) {
      if (String(piece) !== '0') seen.push(inTransaction())
      void store.add('row').then(() => {
        done()
        progress.emit(String(piece).slice(-1))
      })
    },
    final(done) {
      seen.push(inTransaction())
      done(new Error('The last line is invalid.'))
    },
  })
  const importing = verdict.transaction(() => pipeline(incoming, new PassThrough(), writer))
  for (const piece of ['1', '2', '3']) {
    body.write(piece)
    await once(progress, piece)
  }
  body.end()
  await expect(importing).rejects.toThrow('invalid')
  expect(seen).toEqual([true, true, true, true])
})

test('earlier listeners, those added in outside, and later events stay outside the transaction', async () => {
  const { incoming, body } = await upload()
  const seen: string[] = []
  const note = (name: string) => () => void seen.push(`${name} ${inTransaction()}`)
  incoming.on('data', note('earlier'))
  await verdict.transaction(async () => {
    outside(() => incoming.on('data', note('outside')))
    incoming.on('data', note('own'))
    outside(() => body.write('1'))
    await once(incoming, 'data')
  })
  body.write('2')
  await once(incoming, 'data')
  expect(seen).toEqual(['earlier false', 'outside false', 'own true', 'earlier false', 'outside false', 'own false'])
})

test('a listener of other code stays outside a transaction that makes the message emit', async () => {
  const { incoming, body } = await upload()
  const seen: boolean[] = []
  incoming.on('data', () => seen.push(inTransaction()))
  await verdict.transaction(() => void incoming.on('data', () => seen.push(inTransaction())))
  incoming.pause()
  body.write('1')
  await vi.waitUntil(() => incoming.readableLength > 0)
  await verdict.transaction(() => once(incoming.resume(), 'data'))
  expect(seen).toEqual([false, false])
})

test.for([
  ['HTTP/1', upload],
  ['HTTP/2', () => overHttp2('request')],
] as const)('a listener that learns of a lost %s client runs outside its transaction', async ([, open]) => {
  const { incoming, body } = await open()
  const { value: seen } = await verdict.transaction(() => {
    outside(() => setImmediate(() => body.on('error', () => {}).destroy(new Error('gone'))))
    incoming.on('error', () => {})
    return new Promise((resolve) => incoming.on('close', () => resolve(inTransaction())))
  })
  expect(seen).toBe(false)
})

test('a listener that learns of a failed download stays in its transaction', async () => {
  const { incoming } = await download(async (url) => (await once(get(url), 'response'))[0])
  const { value: seen } = await verdict.transaction(() => {
    outside(() => setImmediate(() => incoming.destroy()))
    return new Promise((resolve) => incoming.on('close', () => resolve(inTransaction())))
  })
  expect(seen).toBe(true)
})

test('a transaction that parses a form gets all of its files', async () => {
  const { incoming, body } = await upload()
  const seen: boolean[] = []
  const importing = verdict.transaction(async () => {
    const files: Promise<void>[] = []
    const form = busboy({ headers: { 'content-type': 'multipart/form-data; boundary=end' } })
    form.on('file', (_name, file) => {
      seen.push(inTransaction())
      files.push(pipeline(file, new Writable({ write: (_piece, _, done) => void setImmediate(done) })))
    })
    await pipeline(incoming, form)
    await Promise.all(files)
  })
  // Files above the high-water mark make the parser wait for their readers, with the next file in its buffer.
  const head = '--end\r\ncontent-disposition: form-data; name="rows"; filename="rows.csv"\r\n\r\n'
  const sizes = Array.from({ length: 12 }, (_, at) => 70_000 + 23_000 * at)
  const text = `${sizes.map((size) => `${head}${'x'.repeat(size)}\r\n`).join('')}--end--`
  for (let at = 0; at < text.length; at += 1_400) body.write(text.slice(at, at + 1_400))
  body.end()
  await importing
  expect(seen).toEqual(sizes.map(() => true))
})

test('a file that waits in the parser until an earlier one is read is announced in the transaction', async () => {
  const head = '--end\r\ncontent-disposition: form-data; name="rows"; filename="rows.csv"\r\n\r\n'
  const seen: boolean[] = []
  await verdict.transaction(async () => {
    const form = busboy({ headers: { 'content-type': 'multipart/form-data; boundary=end' }, fileHwm: 10 })
    form.on('file', (_name, file) => {
      seen.push(inTransaction())
      outside(() => setImmediate(() => file.resume()))
    })
    form.write(`${head}${'x'.repeat(100)}`)
    await once(form.end(`\r\n${head}x\r\n--end--`), 'close')
  })
  expect(seen).toEqual([true, true])
})

test('a shared connection that has carried an upload keeps the context of its events', async () => {
  const { incoming } = await upload()
  const connection = incoming.pipe(new Duplex({ read() {}, write: (_piece, _, done) => done() }))
  const { value: seen } = await verdict.transaction(() => {
    outside(() => setImmediate(() => connection.push('a reply to other code')))
    return new Promise((resolve) => connection.once('data', () => resolve(inTransaction())))
  })
  expect(seen).toBe(false)
})

test.for(['before', 'during'])(
  'a shared stream that has carried an upload %s an aborted transaction still works for other code',
  async (time) => {
    const { incoming, body } = await upload()
    const first = incoming.pipe(new PassThrough(), { end: false })
    const shared = first.pipe(new PassThrough())
    const endUpload = (): Promise<unknown> => outside(() => body.end('1') && once(incoming, 'end'))
    if (time === 'before') await endUpload()
    const seen: boolean[] = []
    const write = (): Promise<unknown> => {
      outside(() => setImmediate(() => first.write('entry')))
      return vi.waitFor(() => expect(seen.splice(0)).toEqual([false]))
    }
    const declined = verdict.transaction(async () => {
      shared.on('data', (piece) => String(piece) === 'entry' && seen.push(inTransaction()))
      if (time === 'during') await endUpload()
      await write()
      throw new Error('declined')
    })
    await expect(declined).rejects.toThrow('declined')
    await write()
  },
)

test.for(['its budget has ended', 'its callback has thrown'])(
  'the rest of an upload is refused after %s',
  async (cause) => {
    const { incoming, body } = await upload()
    const results = new EventEmitter()
    const importing = verdict.transaction(
      async () => {
        incoming.on(
          'data',
          () =>
            void store.add('row').then(
              () => results.emit('row', 'written'),
              () => results.emit('row', 'refused'),
            ),
        )
        outside(() => body.write('1'))
        await once(results, 'row')
        if (cause.includes('thrown')) throw new Error('invalid')
        await once(incoming, 'end')
      },
      { budgetMs: cause.includes('budget') ? 1_000 : 30_000 },
    )
    await expect(importing).rejects.toThrow(/invalid|budget/)
    body.end('2')
    expect(await once(results, 'row')).toEqual(['refused'])
  },
)

test('a later event can write, although the transaction that added its listener has aborted', async () => {
  const { incoming, body } = await upload()
  const written = Promise.withResolvers<unknown>()
  const declined = verdict.transaction(() => {
    incoming.on('data', () => written.resolve(store.add('audit')))
    throw new Error('declined')
  })
  await expect(declined).rejects.toThrow('declined')
  body.write('1')
  await written.promise
})

test.for(['on', 'once', 'prependListener', 'prependOnceListener'] as const)(
  'a listener of %s is listed, called and removed as without a transaction',
  async (method) => {
    const { incoming } = await upload()
    const [called, removed] = [vi.fn(), vi.fn()]
    await verdict.transaction(() => {
      incoming[method]('custom', called)
      expect(incoming.listeners('custom')).toEqual([called])
      incoming[method]('custom', removed).off('custom', removed)
      for (const value of [1, 2]) outside(() => incoming.emit('custom', value))
    })
    const isOnce = /once/i.test(method)
    expect([called.mock.calls, called.mock.contexts[0] === incoming]).toEqual([isOnce ? [[1]] : [[1], [2]], true])
    expect([removed.mock.calls, incoming.listenerCount('custom')]).toEqual([[], isOnce ? 0 : 1])
  },
)
