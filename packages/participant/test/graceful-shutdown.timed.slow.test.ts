import { fork, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { natsVariables } from '@verdict/runtime'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type NatsServer, startNats } from '../../../infra/servers/nats.ts'
import { ended, Guard, startOptions } from '../../../infra/servers/process.ts'

async function isOpen(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  const isConnected = await once(socket, 'connect').then(
    () => true,
    () => false,
  )
  socket.destroy()
  return isConnected
}

/** The response, unless the server would accept more requests on the connection. */
async function getHttp2(port: number): Promise<string> {
  const session = connectHttp2(`http://127.0.0.1:${port}`)
  try {
    const answer = await text(session.request({ ':path': '/' }))
    return session.closed ? answer : 'The connection is open.'
  } finally {
    session.destroy()
  }
}

const getHttp1 = async (port: number): Promise<string> => await (await fetch(`http://127.0.0.1:${port}/`)).text()

/** A program of this folder, on this NATS server. `before` is what starts Node. */
function run(
  program: string,
  servers: string,
  args: readonly string[],
  before: readonly string[] = [],
  variables: NodeJS.ProcessEnv = {},
) {
  const [execPath, ...execArgv] = [...before, process.execPath, ...startOptions]
  const env = { ...process.env, npm_lifecycle_script: '', ...variables, [natsVariables.servers]: servers }
  const child = fork(join(import.meta.dirname, program), args, {
    env,
    execPath,
    execArgv,
    silent: program === 'streaming.ts',
  })
  const guard = new Guard('KILL')
  guard.watch(child)
  void ended(child).then(() => guard.release())
  return child
}

let nats: NatsServer
beforeAll(async () => {
  nats = await startNats()
})
afterAll(() => nats.stop())

/** Less than the time that other listeners get which never end the process. */
const promptMs = 9_000

describe('at the signal a process accepts no requests, answers the open ones, stops its instances, and ends', () => {
  test.for([
    ['no other listener', 'HTTP/1', 0],
    ['no other listener', 'HTTP/2', 0],
    ['code that ends the process when nothing is left to do', 'HTTP/1', 7],
    ['telemetry, which ends the process', 'HTTP/1', 7],
    ['code that closes the server, and ends the process', 'HTTP/1', 7],
    ['a framework, which sends the signal again', 'HTTP/1', 0],
    ['a slow framework, which sends the signal again', 'HTTP/1', 0],
    ['code that does not end the process', 'HTTP/1', 0],
  ] as const)('beside %s, over %s', async ([others, protocol, code]) => {
    const child = run('until.ts', nats.url, [others, protocol])
    const [port] = (await once(child, 'message')) as [number]
    const answer = protocol === 'HTTP/2' ? getHttp2(port) : getHttp1(port)
    await once(child, 'message')
    child.kill('SIGTERM')
    await expect.poll(() => isOpen(port)).toBe(false)
    child.send('answer')
    expect(await answer).toBe('served')
    const answeredAtMs = performance.now()
    await ended(child)
    expect(child.exitCode).toBe(code)
    if (others !== 'code that does not end the process') expect(performance.now() - answeredAtMs).toBeLessThan(promptMs)
  })
})

/** Starts a server whose responses stay open, and collects what it logs. */
async function startStreaming(others: string, protocol = 'HTTP/1', variables: NodeJS.ProcessEnv = {}) {
  const child = run('streaming.ts', nats.url, [others, protocol], [], variables)
  let log = ''
  child.stderr?.on('data', (chunk) => {
    log += chunk
  })
  const [port] = (await once(child, 'message')) as [number]
  const logged = (words: string) => expect.poll(() => log).toContain(words)
  return { child, url: `http://127.0.0.1:${port}`, log: () => log, logged }
}

describe('a shutdown closes an event stream, and still answers other requests', () => {
  test('over HTTP/1, however and whenever the content type was set', async () => {
    const { child, url } = await startStreaming('no other listener')
    const streams = await Promise.all(['write-head', 'set-header', 'late'].map((path) => isAsked(path)))
    const work = await fetch(`${url}/write-head`, { method: 'POST' })
    child.kill('SIGINT')
    for (const { closed } of streams) await closed
    child.send('answer')
    expect(await work.text()).toMatch(/served$/)
    await ended(child)
    expect(child.exitCode).toBe(0)

    async function isAsked(path: string) {
      const asked = new Promise((resolve) => child.on('message', (message) => message === `/${path}` && resolve(path)))
      const reading = fetch(`${url}/${path}`).then((response) => response.text())
      const closed = reading.catch(() => undefined)
      await asked
      return { closed }
    }
  })

  test('over HTTP/2', async () => {
    const { child, url } = await startStreaming('no other listener', 'HTTP/2')
    const session = connectHttp2(url).on('error', () => undefined)
    const [stream, work] = [session.request({ ':path': '/write-head' }), session.request({ ':path': '/slow' })]
    await Promise.all([once(stream, 'response'), once(work, 'response')])
    child.kill('SIGINT')
    await text(stream).catch(() => undefined)
    child.send('answer')
    expect(await text(work)).toMatch(/served$/)
    await ended(child)
    session.destroy()
    expect(child.exitCode).toBe(0)
  })
})

test.for([
  ['no other listener', 'SIGINT', 130],
  ['a listener that blocks while a copy of the signal arrives', 'SIGINT', 130],
] as const)(
  'a slow shutdown logs what it waits for, and exits at a second signal, beside %s',
  async ([others, signal, code]) => {
    const { child, url, log, logged } = await startStreaming(others)
    const reading = (await fetch(`${url}/slow?token=secret`)).text().catch(() => undefined)
    child.kill(signal)
    await logged('waits for 1 HTTP request (GET /slow).')
    expect(log()).not.toContain('second signal')
    child.kill(signal)
    await ended(child)
    await reading
    expect(child.exitCode).toBe(code)
  },
)

test('a signal that a framework repeats after a second does not cut the shutdown short', async () => {
  const { child, url, logged } = await startStreaming('a framework')
  const response = await fetch(`${url}/slow`)
  child.kill('SIGINT')
  await logged('waits for 1 HTTP request')
  child.send('SIGINT')
  await logged('repeated')
  child.send('answer')
  expect(await response.text()).toMatch(/served$/)
  await ended(child)
  expect(child.exitCode).toBe(0)
})

test.for([
  ['SIGTERM', 'SIGTERM', 'production'],
  ['SIGTERM', 'SIGINT', undefined],
  ['SIGINT', 'SIGTERM', 'production'],
] as const)(
  'requests and event streams are answered after %s and %s, with NODE_ENV=%s',
  async ([first, second, NODE_ENV]) => {
    const { child, url, logged } = await startStreaming('no other listener', 'HTTP/1', { NODE_ENV })
    const responses = [await fetch(`${url}/slow`), await fetch(`${url}/write-head`)]
    child.kill(first)
    await logged('waits for 2 HTTP requests')
    child.send(second)
    await logged(`repeated ${second}`)
    child.send('answer')
    for (const response of responses) expect(await response.text()).toMatch(/served$/)
    await ended(child)
    expect(child.exitCode).toBe(0)
  },
)

test('an endless event stream does not prevent the callback of server.close in production', async () => {
  const { child, url } = await startStreaming('code that closes the server', 'HTTP/1', { NODE_ENV: 'production' })
  const stream = await fetch(`${url}/write-head`)
  child.kill('SIGTERM')
  await stream.text().catch(() => undefined)
  await ended(child)
  expect(child.exitCode).toBe(7)
})

test.for([{ NODE_ENV: 'development' }, { npm_lifecycle_script: 'nest start --watch' }])(
  'SIGTERM closes an event stream without waiting, with %o',
  async (variables) => {
    const { child, url } = await startStreaming('no other listener', 'HTTP/1', variables)
    const [work, stream] = [await fetch(`${url}/slow`), await fetch(`${url}/write-head`)]
    child.kill('SIGTERM')
    await stream.text().catch(() => undefined)
    child.send('answer')
    expect(await work.text()).toMatch(/served$/)
    await ended(child)
  },
)

/**
 * Starts a program as the first process of a namespace, as in a container. No signal ends such a process by default.
 */
const asFirst = ['unshare', '--pid', '--fork', '--kill-child']

describe('a process that still starts ends at the signal', () => {
  test.for([
    ['it waits for NATS', 'any process'],
    ['it migrates', 'any process'],
    ['it ends its migration', 'any process'],
    ['its migration fails', 'any process'],
    ['it waits for NATS', 'process 1'],
    ['it migrates', 'process 1'],
  ])('while %s, as %s', async ([moment = '', role], { skip }) => {
    const before = role === 'process 1' ? asFirst : []
    if (spawnSync('env', [...before, 'true']).status !== 0) skip('unshare may make no namespace for processes here')
    await using silent = createServer().listen(0, '127.0.0.1')
    await once(silent, 'listening')
    const isSilent = moment === 'it waits for NATS'
    const servers = isSilent ? `nats://127.0.0.1:${(silent.address() as AddressInfo).port}` : nats.url
    const child = run('starting.ts', servers, [moment], before)
    await ended(child)
    expect(child.exitCode).toBe(0)
  })
})
