import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { promisify } from 'node:util'
import { connect, headers, type NatsConnection } from '@nats-io/transport-node'
import { connectNats, type NatsBus, NatsConnectionError, type NatsStatus, systemClock } from '@verdict/runtime'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { describeBrokers } from '../../../infra/servers/both-brokers.ts'
import type { NatsServer } from '../../../infra/servers/nats.ts'
import { startOptions } from '../../../infra/servers/process.ts'
import { until } from '../../../infra/servers/until.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { bytes, describeBus, text } from './bus-contract.ts'

describeBrokers('the NATS bus', (start) => {
  let server: NatsServer
  let opened: { close(): Promise<void> }[] = []

  beforeAll(async () => {
    server = await start()
  })

  afterAll(() => server.stop())

  afterEach(async () => {
    await Promise.all(opened.map((connection) => connection.close()))
    opened = []
  })

  async function open(name: string, onStatus?: (status: NatsStatus) => void): Promise<NatsBus> {
    const bus = await connectNats({ servers: server.url, name, ...(onStatus && { onStatus }) })
    opened.push(bus)
    return bus
  }

  /** A connection that shows the raw NATS messages. */
  async function wire(): Promise<NatsConnection> {
    const connection = await connect({ servers: server.url })
    opened.push(connection)
    return connection
  }

  /** Sizes and reply subjects of the NATS messages on a subject. */
  async function spy(filter: string): Promise<{ bytes: number; reply: string | undefined }[]> {
    const connection = await wire()
    const seen: { bytes: number; reply: string | undefined }[] = []
    connection.subscribe(filter, {
      callback: (_, { data, reply }) => void seen.push({ bytes: data.length, reply: reply || undefined }),
    })
    await connection.flush()
    return seen
  }

  describeBus('passes the tests for every bus', async () => ({
    open,
    until,
    waitFor: async (promise) => {
      await promise
    },
    async [Symbol.asyncDispose]() {},
  }))

  describe('messages of one turn', () => {
    test('are sent as one NATS message for each subject and reply subject', async () => {
      const bus = await open('alice')
      const seen = await spy('a.*')
      for (const word of ['one', 'two', 'three']) {
        bus.publish('a.x', bytes(word))
        bus.publish('a.y', bytes(word), { replyTo: 'inbox' })
      }
      await bus.flush()
      bus.publish('a.x', bytes('next turn'))
      await until(() => seen.length === 3)
      const sizeOfThree = 2 + 3 * 4 + 'onetwothree'.length
      expect(seen).toEqual([
        { bytes: sizeOfThree, reply: undefined },
        { bytes: sizeOfThree, reply: 'inbox' },
        { bytes: 2 + 4 + 'next turn'.length, reply: undefined },
      ])
    })

    test("are split so that no NATS message exceeds the server's limit", async () => {
      const bus = await open('alice')
      const seen = await spy('a')
      for (let count = 0; count < 40; count++) bus.publish('a', new Uint8Array(100_000))
      await until(() => seen.length === 4)
      expect(Math.max(...seen.map((message) => message.bytes))).toBeLessThanOrEqual(1024 * 1024)
      expect(bus.counters).toMatchObject({ shedOutgoing: 0, lostWhileDisconnected: 0 })
    })
  })

  test('a message that may wait is sent with the next one, or alone when there is none', async () => {
    const seen = await spy('patient')
    const bus = await open('bus')
    const received: string[] = []
    bus.subscribe('patient', ({ payload }) => void received.push(text(payload)))
    await bus.flush()
    bus.publish('patient', bytes('first'), { patienceMs: 60_000 })
    await new Promise((resolve) => setImmediate(() => setImmediate(resolve)))
    bus.publish('patient', bytes('second'))
    await until(() => received.length === 2 && seen.length > 0)
    expect([received, seen.length]).toEqual([['first', 'second'], 1])
    bus.publish('patient', bytes('third'), { patienceMs: 20 })
    await until(() => received.length === 3)
    bus.publish('patient', bytes('fourth'), { patienceMs: 60_000 })
    await bus.flush()
    await until(() => received.length === 4 && seen.length >= 3)
    expect(seen.length).toBe(3)
  })

  test('a message that may wait is not sent with one to another subject, which would wake its receiver for nothing', async () => {
    const bus = await open('bus')
    const received: string[] = []
    bus.subscribe('waits.*', ({ payload }) => void received.push(text(payload)))
    await bus.flush()
    bus.publish('waits.leader', bytes('acknowledgement'), { patienceMs: 60_000 })
    bus.publish('waits.owner', bytes('report'))
    await until(() => received.length > 0)
    bus.publish('waits.leader', bytes('vote'))
    await until(() => received.length === 3)
    expect(received).toEqual(['report', 'acknowledgement', 'vote'])
  })

  test('each NATS message that expects "no responders" has a unique reply subject', async () => {
    const bus = await open('alice')
    const seen = await spy('a')
    for (const word of ['one', 'two']) {
      bus.publish('a', bytes(word), { replyTo: 'inbox.alice', onNoResponders: () => expect.unreachable() })
      await bus.flush()
    }
    await until(() => seen.length === 2)
    expect(seen.map(({ reply }) => reply)).toEqual(['inbox.alice.1', 'inbox.alice.2'])
  })

  test('an unexpected or forged "no responders" calls no callback', async () => {
    const bus = await open('alice')
    const reports: string[] = []
    const request = (): void =>
      bus.publish('unsubscribed', bytes('?'), {
        replyTo: 'inbox.alice',
        onNoResponders: () => reports.push('no responders'),
      })
    request()
    await until(() => reports.length === 1)
    const raw = await wire()
    for (const token of ['1', '77', 'x']) {
      raw.publish(`inbox.alice.${token}`, new Uint8Array(0), { headers: headers(503, 'No Responders') })
      raw.publish(`inbox.alice.${token}`, bytes('no frame'))
    }
    await raw.flush()
    request()
    await until(() => reports.length === 2)
    await bus.flush()
    expect(reports).toEqual(['no responders', 'no responders'])
  })

  test('an invalid frame, or one of a later version, is counted and dropped', async () => {
    const bus = await open('bob')
    const raw = await wire()
    const received: string[] = []
    const foreign: string[] = []
    bus.subscribe('*', ({ payload }) => received.push(text(payload)), { onForeign: (subject) => foreign.push(subject) })
    await bus.flush()
    const frames = [
      [],
      [1],
      [1, 0],
      [2, 0, 0, 0, 0, 1, 65],
      [1, 2, 0, 0, 0, 1, 65],
      [1, 0, 0, 0, 0, 2, 65],
      [1, 0, 255, 255, 255, 255, 65],
      [1, 0, 0, 0, 0, 1, 65, 0],
      [1, 1, 0, 0, 0, 1, 65], // marked as having a counted reply subject, without one
    ]
    for (const frame of frames) raw.publish('a', Uint8Array.from(frame))
    raw.publish('a', Uint8Array.from([1, 0, 0, 0, 0, 1, 65]), { reply: 'inbox.*' })
    raw.publish('a', Uint8Array.from([1, 0, 0, 0, 0, 1, 66]))
    await until(() => received.length > 0)
    expect(received).toEqual(['B'])
    expect(bus.counters.malformed).toBe(frames.length + 1)
    expect(foreign).toEqual(Array.from({ length: frames.length + 1 }, () => 'a'))
  })

  test('the messages in a turn are limited, so that timers run under load, and none is lost below the limits', async () => {
    const bus = await open('bob')
    const flooder = await open('mallory')
    let [received, thisTurn, longestTurn] = [0, 0, 0]
    bus.subscribe('a', () => {
      received++
      longestTurn = Math.max(longestTurn, ++thisTurn)
    })
    await bus.flush()
    const count = 50_000
    for (let number = 0; number < count; number++) flooder.publish('a', bytes('x'))
    const endTurn = (): void => {
      thisTurn = 0
      if (received < count) setImmediate(endTurn)
    }
    endTurn()
    await until(() => received === count)
    expect(longestTurn).toBeLessThanOrEqual(2 * 256)
    expect(bus.counters.shedIncoming).toBe(0)
  })

  test('above the limit of waiting messages, the newest are dropped and counted', async () => {
    const bus = await open('bob')
    const raw = await wire()
    const received: number[] = []
    bus.subscribe('a', ({ payload }) => received.push(payload[0] ?? -1))
    bus.subscribe('end', () => received.push(-1))
    await bus.flush()
    const frame = (number: number): Uint8Array =>
      Uint8Array.from([1, 0, ...Array.from({ length: 4096 }, () => [0, 0, 0, 1, number]).flat()])
    const frames = Array.from({ length: 40 }, (_, number) => frame(number))
    for (const bytesOfFrame of frames) raw.publish('a', bytesOfFrame)
    await raw.flush()
    await until(() => received.length + bus.counters.shedIncoming === 40 * 4096)
    expect(bus.counters.shedIncoming).toBeGreaterThan(0)
    expect(received).toEqual(received.toSorted((one, other) => one - other))
    raw.publish('end', Uint8Array.from([1, 0, 0, 0, 0, 0]))
    await until(() => received.at(-1) === -1)
  })

  test('outgoing messages are dropped and counted if the server is too slow', async () => {
    const bus = await open('alice')
    const payload = new Uint8Array(bus.maxPayloadBytes)
    for (let count = 0; count < 70; count++) bus.publish('a', payload)
    expect(bus.counters.shedOutgoing).toBeGreaterThanOrEqual(6)
    await bus.flush()
    await until(() => {
      const before = bus.counters.shedOutgoing
      bus.publish('a', payload)
      return bus.counters.shedOutgoing === before
    })
  })

  test('a handler that throws stops the process', async () => {
    const program = `
    import { connectNats } from '@verdict/runtime'
    const bus = await connectNats({ servers: '${server.url}', name: 'alice' })
    bus.subscribe('a', () => { throw new Error('broken invariant') })
    bus.publish('a', new Uint8Array(1))`
    const args = [...startOptions, '--input-type=module', '--eval', program]
    const run = promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
    await expect(run).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining('Error: broken invariant') })
  })

  test("messages of a process's last turn are sent, even if an error ends it", async () => {
    const received: string[] = []
    const bob = await open('bob')
    bob.subscribe('last', ({ payload }) => received.push(text(payload)))
    await bob.flush()
    const program = `
    import { connectNats } from '@verdict/runtime'
    const bus = await connectNats({ servers: '${server.url}', name: 'dying' })
    bus.publish('last', new TextEncoder().encode('words'))
    throw new Error('not caught')`
    const args = [...startOptions, '--input-type=module', '--eval', program]
    const run = promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
    await expect(run).rejects.toMatchObject({ code: 1 })
    await until(() => received.length > 0)
    expect(received).toEqual(['words'])
  })

  describe.skipIf(process.env['NATS_URL'])('when the server goes away', () => {
    test('messages are lost and counted, and after its return all subscriptions work again', async () => {
      const status: NatsStatus['kind'][] = []
      const [alice, bob] = [await open('alice', ({ kind }) => status.push(kind)), await open('bob')]
      const received: string[] = []
      bob.subscribe('a', ({ payload }) => received.push(text(payload)))
      await bob.flush()
      expect(alice.trouble?.(0)).toBe(undefined)
      const lostAtMs = systemClock.nowMs()
      await server.kill()
      await until(() => status.includes('disconnected'))
      alice.publish('a', bytes('lost'))
      bob.subscribe('b', ({ payload }) => received.push(text(payload)))
      expect(alice.counters.lostWhileDisconnected).toBe(1)
      expect(alice.trouble?.(lostAtMs)).toBe(
        `The connection to NATS at ${server.url} is lost. Check that a server is running there.`,
      )
      const flushed = Promise.all([alice.flush(), bob.flush()])
      const regained = vi.fn()
      alice.whenRegained?.(regained)
      alice.whenRegained?.(() => expect.unreachable()).unsubscribe()
      await server.restart()
      await flushed
      await until(() => regained.mock.calls.length === 1)
      alice.publish('a', bytes('found'))
      alice.publish('b', bytes('new'))
      await until(() => received.length === 2)
      expect(received).toEqual(['found', 'new'])
      expect(alice.counters.reconnects).toBe(1)
      expect(alice.trouble?.(lostAtMs)).toBe(`The connection to NATS at ${server.url} was lost in the meantime.`)
      expect(alice.trouble?.(systemClock.nowMs())).toBe(undefined)
      expect(status.filter((kind) => kind !== 'error')).toEqual(['disconnected', 'reconnected'])
    })

    test('without a log, a lasting loss and its end are warnings of the process', async () => {
      await open('alice')
      using warn = collectWarnings()
      await server.kill()
      await until(() => warn.mock.calls.length > 0)
      await server.restart()
      await until(() => warn.mock.calls.length > 1)
      expect(warn.mock.calls).toEqual([
        [
          expect.stringMatching(/^The connection to NATS at .* is lost\. Check that a server is running/),
          { code: 'VERDICT_NATS' },
        ],
        [expect.stringMatching(/^The connection to NATS is restored/), { code: 'VERDICT_NATS' }],
      ])
    })

    test('a bus tries to reconnect for ever', async () => {
      const bus = await open('alice')
      await server.kill()
      let attempts = 0
      const silentServer = createServer((socket) => {
        attempts++
        socket.destroy()
      })
      await once(silentServer.listen(Number(new URL(server.url).port), '127.0.0.1'), 'listening')
      await until(() => attempts > 10) // by default the client gives up after so many
      await new Promise((resolve) => silentServer.close(resolve))
      await server.restart()
      await bus.flush()
    })

    test('a bus can be closed, and then does nothing', async () => {
      const status: NatsStatus['kind'][] = []
      const bus = await open('alice', ({ kind }) => status.push(kind))
      await server.kill()
      await until(() => status.includes('disconnected'))
      const flushed = bus.flush()
      const failed = expect(flushed).rejects.toThrow('The bus is closed')
      await bus.close()
      await failed
      await until(() => status.includes('closed'))
      await server.restart()
    })

    test('a bus moves to a server that was down when it connected', async () => {
      await using other = await start()
      await server.kill()
      // The client tries the servers in a random order, so all but one in a million runs meet the one that is down.
      const connecting = Array.from({ length: 20 }, () =>
        connectNats({ servers: [server.url, other.url], name: 'alice' }),
      )
      const buses = await Promise.all(connecting)
      opened.push(...buses)
      await server.restart()
      await other.kill()
      await until(() => buses.every(({ counters }) => counters.reconnects === 1))
    })

    test('connecting fails, unless waitOnFirstConnect is set', async () => {
      await server.kill()
      await expect(connectNats({ servers: server.url, name: 'alice' })).rejects.toThrow(NatsConnectionError)
      await expect(connectNats({ servers: server.url, name: 'alice' })).rejects.toThrow(server.url)
      const waiting = connectNats({ servers: server.url, name: 'alice', waitOnFirstConnect: true })
      await server.restart()
      opened.push(await waiting)
    })
  })
})

test('a connection that the server closes as stale is reported as lost, and not as an error', async () => {
  const sockets: Socket[] = []
  await using server = createServer((socket) => {
    sockets.push(socket)
    socket.on('error', () => {})
    socket.on('data', (data) => data.includes('PING') && socket.writable && socket.write('PONG\r\n'))
    socket.write(`INFO ${JSON.stringify({ version: '2.10.27', proto: 1, headers: true, max_payload: 1_048_576 })}\r\n`)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const servers = `nats://127.0.0.1:${(server.address() as AddressInfo).port}`
  const seen: string[] = []
  const onStatus = (status: NatsStatus): void =>
    void seen.push(status.kind === 'error' ? status.error.message : status.kind)
  await using _bus = await connectNats({ servers, name: 'alice', onStatus })
  sockets[0]?.end("-ERR 'Unknown Protocol Operation'\r\n-ERR 'Stale Connection'\r\n")
  await until(() => seen.includes('reconnected'))
  expect(seen).toEqual(['Unknown Protocol Operation', 'disconnected', 'reconnected'])
})

test('another program on the port is reported long before the attempt ends', async () => {
  const sockets: Socket[] = []
  await using other = createServer((socket) => void sockets.push(socket)).listen(0, '127.0.0.1')
  await once(other, 'listening')
  using warn = collectWarnings()
  const servers = `nats://127.0.0.1:${(other.address() as AddressInfo).port}`
  const connecting = connectNats({ servers, name: 'alice' }).catch((error: unknown) => error)
  await until(() => warn.mock.calls.length > 0)
  const warning = `No connection to NATS at ${servers}: no answer yet. Check the address, and that a server runs there and accepts this login. (See docs/reference/errors.md#verdict_nats)`
  expect(warn.mock.calls).toEqual([[warning, { code: 'VERDICT_NATS' }]])
  for (const socket of sockets) socket.destroy()
  expect(await connecting).toBeInstanceOf(NatsConnectionError)
})
