import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { firstToGreet, hostAndPortOf, readGreeting } from '../../src/nats/greeting.ts'

/** Returns the address of a server that sends this text to each client, and keeps the connection. */
async function serverSending(text: string): Promise<string> {
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => {}))
    socket.write(text)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return `verdict://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const greeting = 'INFO {"server_id":"N","server_name":"a-00ff00-b1","tls_required":true}\r\n'
const never = 600_000
const patient = { limitMs: never, signal: new AbortController().signal }

test.each([
  ['a NATS server', greeting, 'a-00ff00-b1'],
  ['another program', 'SSH-2.0-OpenSSH\r\n', undefined],
  ['a program that sends no end of line', 'x'.repeat(100_000), undefined],
])('reads the greeting of %s', async (_, text, name) => {
  expect(await readGreeting(await serverSending(text), patient)).toBe(name)
})

test('gives up on a silent server at the time limit, or when it is cancelled', async () => {
  const silent = await serverSending('')
  expect(await readGreeting(silent, { ...patient, limitMs: 10 })).toBeUndefined()
  expect(await readGreeting(silent, { limitMs: never, signal: AbortSignal.abort() })).toBeUndefined()
})

test('aborts its combined signal, which Node would otherwise keep with the socket', async () => {
  const address = await serverSending(greeting)
  const combine = vi.spyOn(AbortSignal, 'any')
  onTestFinished(() => combine.mockRestore())
  await readGreeting(address, patient)
  expect(combine.mock.results.map(({ value }) => value.aborted)).toEqual([true])
})

test('finds the server that answers without waiting for a silent one', async () => {
  const addresses = [await serverSending(''), await serverSending(greeting)]
  expect(await firstToGreet(addresses, never)).toBe(addresses[1])
})

test('an address gets the default port, and IPv6 keeps its brackets', () => {
  expect(['verdict://a.example.com', 'verdict://[fd00::1]:5222'].map(hostAndPortOf)).toEqual([
    'a.example.com:4222',
    '[fd00::1]:5222',
  ])
})
