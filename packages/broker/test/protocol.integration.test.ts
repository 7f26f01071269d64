import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { describeBrokers } from '../../../infra/servers/both-brokers.ts'
import type { NatsServer } from '../../../infra/servers/nats.ts'
import { Wire } from './wire.ts'

const plain = 'CONNECT {"verbose":false,"pedantic":false}\r\n'
const modern = 'CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true}\r\n'
const unknown = "-ERR 'Unknown Protocol Operation'\r\n"
const withHeaders = 'HPUB a 12 14\r\nNATS/1.0\r\n\r\nhi\r\n'
const stars = Array.from({ length: 40 }, () => '*').join('.')
const word = (length: number): string => 'a'.repeat(length)

describeBrokers('the protocol', (start) => {
  let server: NatsServer
  let opened: Wire[] = []

  beforeAll(async () => {
    server = await start()
  })
  afterAll(() => server.stop())
  afterEach(() => {
    for (const wire of opened) wire.close()
    opened = []
  })

  async function open(): Promise<Wire> {
    const wire = await Wire.open(server.url)
    opened.push(wire)
    return wire
  }

  test('the broker sends a greeting with everything that a client needs', async () => {
    const [first, second] = [await open(), await open()]
    const read = ({ greeting }: Wire): Record<string, unknown> => JSON.parse(greeting.replace(/^INFO /, ''))
    const known = { headers: true, max_payload: 1024 * 1024, proto: 1, port: Number(new URL(server.url).port) }
    expect(read(first)).toMatchObject({ ...known, version: expect.stringMatching(/^\d+\.\d+\.\d+$/) })
    expect(read(second)['client_id']).not.toBe(read(first)['client_id'])
  })

  test.each([
    [
      'each operation is confirmed unless the client turns that off',
      'SUB a 1\r\nPUB a 1\r\nx\r\nUNSUB 1\r\nUNSUB 9\r\n',
      '+OK\r\n+OK\r\nMSG a 1 1\r\nx\r\n+OK\r\n+OK\r\n',
    ],
    [
      'case, spaces and a bare line feed do not matter',
      `${plain}SUB a 1\r\npub\ta \t 1 \nx\r\nping\n`,
      'MSG a 1 1\r\nx\r\nPONG\r\n',
    ],
    [
      'wildcards stand for one token, or for all that follow',
      `${plain}SUB a.> 1\r\nPUB a.b r 3\r\nabc\r\nPUB a 0\r\n\r\nSUB *.c 2\r\nPUB b.c 0\r\n\r\n`,
      'MSG a.b 1 r 3\r\nabc\r\nMSG b.c 2 0\r\n\r\n',
    ],
    [
      'a wildcard in a subject is an ordinary token',
      `${plain}SUB * 1\r\nPUB * 0\r\n\r\nPUB > 0\r\n\r\n`,
      'MSG * 1 0\r\n\r\nMSG > 1 0\r\n\r\n',
    ],
    [
      'a filter may have any number of wildcards',
      `${plain}SUB ${stars} 1\r\nPUB ${stars} 0\r\n\r\n`,
      `MSG ${stars} 1 0\r\n\r\n`,
    ],
    [
      'no subscription matches a subject with an empty token',
      `${plain}SUB > 1\r\nSUB a.*.b 2\r\nPUB a..b 1\r\nx\r\nPUB a. 1\r\nx\r\n`,
      '',
    ],
    [
      'an invalid subject is refused, and nothing else',
      `${plain}SUB a..b 1\r\nSUB >.a 2\r\nSUB a 3\r\nPUB a 0\r\n\r\n`,
      "-ERR 'Invalid Subject'\r\n-ERR 'Invalid Subject'\r\nMSG a 3 0\r\n\r\n",
    ],
    [
      'a pedantic client gets an error for an invalid subject',
      'PUB a.* 1\r\nx\r\n',
      "-ERR 'Invalid Publish Subject'\r\n+OK\r\n",
    ],
    [
      'an id in use keeps its subscription',
      `${plain}SUB a 1\r\nSUB b 1\r\nPUB b 0\r\n\r\nPUB a 0\r\n\r\n`,
      'MSG a 1 0\r\n\r\n',
    ],
    [
      'a subscription ends after the given number of messages',
      `${plain}SUB a 1\r\nPUB a 1\r\n1\r\nUNSUB 1 2\r\nPUB a 1\r\n2\r\nPUB a 1\r\n3\r\n`,
      'MSG a 1 1\r\n1\r\nMSG a 1 1\r\n2\r\n',
    ],
    [
      'a subscription ends at once if it has already received that number of messages',
      `${plain}SUB a 1\r\nPUB a 1\r\n1\r\nUNSUB 1 1\r\nPUB a 1\r\n2\r\n`,
      'MSG a 1 1\r\n1\r\n',
    ],
    [
      'a sender gets no such status if it did not enable it, or cannot receive it',
      `${plain}SUB r.* 7\r\nPUB none r.1 0\r\n\r\n${modern}SUB s q 8\r\nPUB none s 0\r\n\r\nPUB none 0\r\n\r\n`,
      '',
    ],
    [
      'headers are delivered',
      `${modern}SUB a 1\r\n${withHeaders}HPUB a r 0 2\r\nhi\r\n`,
      'HMSG a 1 12 14\r\nNATS/1.0\r\n\r\nhi\r\nMSG a 1 r 2\r\nhi\r\n',
    ],
    [
      'a client can exclude its own messages',
      `CONNECT {"verbose":false,"echo":false}\r\nSUB a 1\r\nSUB a q 2\r\nPUB a 0\r\n\r\n`,
      '',
    ],
    [
      'any bytes are delivered unchanged',
      `${plain}SUB a\xe9 1\r\nPUB a\xe9 4\r\n\xff\x00\r\n\r\n`,
      'MSG a\xe9 1 4\r\n\xff\x00\r\n\r\n',
    ],
  ])('%s', async (_, input, expected) => {
    const wire = await open()
    const all = await wire.exchange(input)
    expect(all.replace(/^(\+OK\r\n)(?=.)/s, input.startsWith('CONNECT') ? '' : '$1')).toBe(expected)
    expect(wire.isOpen).toBe(true)
  })

  test('a sender that enabled no_responders learns that a subject had no subscriber', async () => {
    const wire = await open()
    expect(await wire.exchange(`${modern}SUB r.* 7\r\nPUB none r.1 1\r\nx\r\n`)).toBeOneOf([
      'HMSG r.1 7 16 16\r\nNATS/1.0 503\r\n\r\n\r\n',
      // Newer servers, such as 2.15, name the subject.
      'HMSG r.1 7 36 36\r\nNATS/1.0 503\r\nNats-Subject: none\r\n\r\n\r\n',
    ])
    expect(wire.isOpen).toBe(true)
  })

  test.each([
    ['an unknown operation', 'FOO\r\n', unknown],
    ['what is no text at all', '\x16\x03\x01', unknown],
    ['a browser', 'POST / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\nSUB > 1\r\n', unknown],
    ['more payload than was announced', 'PUB a 2\r\nabc\r\n', unknown],
    ['a payload too large', 'PUB a 1048577\r\n', "-ERR 'Maximum Payload Violation'\r\n"],
    ['a line too long', `SUB ${word(4095)} 1\r\n`, "-ERR 'maximum control line exceeded'\r\n"],
    ['a line without an end', `SUB ${word(5000)}`, "-ERR 'maximum control line exceeded'\r\n"],
    [
      'no headers, and no responders',
      'CONNECT {"no_responders":true}\r\n',
      "-ERR 'no responders requires headers support'\r\n",
    ],
    ['headers that were not agreed on', `${plain}${withHeaders}`, ''],
    ['headers larger than the message', `${modern}HPUB a 5 2\r\nhi\r\n`, ''],
    ['no size', 'PUB a\r\n', ''],
    ['a size that is none', 'PUB a x\r\n', ''],
    ['too many words', 'SUB a b c d\r\n', ''],
    ['no id', 'SUB a\r\n', ''],
    ['options that are none', 'CONNECT x\r\n', ''],
  ])('%s ends the connection, and no other', async (_, input, expected) => {
    const [wire, other] = [await open(), await open()]
    await other.exchange(`${plain}SUB a 1\r\n`)
    wire.send(input)
    await wire.ended()
    expect(wire.received).toBe(expected)
    expect(await other.exchange('PUB a 0\r\n\r\n')).toBe('MSG a 1 0\r\n\r\n')
  })

  test('an operation may arrive in any pieces', async () => {
    const wire = await open()
    await wire.exchange(plain)
    for (const piece of 'SUB a 1\r\nPUB a 5\r\nab\r\nc\r\n') {
      wire.send(piece)
      await new Promise((resolve) => setImmediate(resolve)) // so that each is sent alone
    }
    expect(await wire.exchange('')).toBe('MSG a 1 5\r\nab\r\nc\r\n')
  })

  test('a client without headers gets the payload alone', async () => {
    const [old, sender] = [await open(), await open()]
    await old.exchange(`${plain}SUB a 1\r\n`)
    await sender.exchange(`${modern}${withHeaders}`)
    await old.exchange('')
    expect(old.received).toContain('MSG a 1 2\r\nhi\r\n')
  })

  test('a closed connection receives nothing more', async () => {
    const [gone, requester] = [await open(), await open()]
    await gone.exchange(`${plain}SUB a q 1\r\n`)
    gone.close()
    await requester.exchange(`${modern}SUB r 1\r\n`)
    while ((await requester.exchange('PUB a r 0\r\n\r\n')) === '');
    expect(requester.received).toContain('503')
  })
})
