import { calmNetwork, type NetworkConditions, Simulation } from '@verdict/runtime/simulated'
import { describe, expect, test } from 'vitest'
import { bytes, text } from '../bus-contract.ts'

interface Pair {
  readonly simulation: Simulation
  /** The numbers that each process received. */
  readonly received: Readonly<Record<'a' | 'b', number[]>>
  /** Sends numbers from one process to the other, and delivers them. */
  readonly exchange: (from: 'a' | 'b', count?: number) => Promise<void>
}

function pair(seed: number, network: Partial<NetworkConditions> = {}): Pair {
  const simulation = new Simulation({ seed, network })
  const received = { a: [] as number[], b: [] as number[] }
  for (const name of ['a', 'b'] as const) {
    simulation
      .process(
        name,
        ({ bus }) => void bus.subscribe(`to.${name}`, ({ payload }) => received[name].push(Number(text(payload)))),
      )
      .start()
  }
  return {
    simulation,
    received,
    async exchange(from, count = 1) {
      await simulation.run({ untilMs: simulation.nowMs + 1 }) // so that the processes have started
      const { bus } = simulation.processes.get(from)?.world ?? expect.unreachable()
      for (let number = 0; number < count; number++) bus.publish(from === 'a' ? 'to.b' : 'to.a', bytes(String(number)))
      await simulation.run({ untilMs: simulation.nowMs + 1000 })
    },
  }
}

const inOrder = (count: number): number[] => Array.from({ length: count }, (_, number) => number)

describe('a network', () => {
  test('without faults loses, duplicates and reorders nothing', async () => {
    const { received, exchange } = pair(1, { maxDelayMs: 50 })
    await exchange('a', 500)
    expect(received.b).toEqual(inOrder(500))
  })

  test('loses about as many messages as configured, until that ends', async () => {
    const { simulation, received, exchange } = pair(1, { lossProbability: 0.2 })
    await exchange('a', 1000)
    expect(received.b.length).toBeGreaterThan(700)
    expect(received.b.length).toBeLessThan(900)
    simulation.network.set(calmNetwork)
    received.b.length = 0
    await exchange('a', 1000)
    expect(received.b).toEqual(inOrder(1000))
  })

  test('duplicates about as many messages as configured', async () => {
    const { received, exchange } = pair(1, { duplicateProbability: 0.2 })
    await exchange('a', 1000)
    expect(new Set(received.b).size).toBe(1000)
    expect(received.b.length).toBeGreaterThan(1100)
    expect(received.b.length).toBeLessThan(1300)
  })

  test('reorders messages that may overtake', async () => {
    const { received, exchange } = pair(1, { reorderProbability: 0.1, maxDelayMs: 50 })
    await exchange('a', 200)
    expect(received.b).not.toEqual(inOrder(200))
    expect(received.b.toSorted((one, other) => one - other)).toEqual(inOrder(200))
  })
})

describe('a wire', () => {
  test('that is cut in one direction delivers in the other, until it is healed', async () => {
    const { simulation, received, exchange } = pair(1)
    simulation.network.cutOneWay('a', 'b')
    await exchange('a')
    await exchange('b')
    expect(received).toEqual({ a: [0], b: [] })
    simulation.network.heal('a', 'b')
    await exchange('a')
    expect(received).toEqual({ a: [0], b: [0] })
  })

  test('delivers nothing across a partition, and reports no missing subscriber', async () => {
    const { simulation, received, exchange } = pair(1)
    const witness = simulation.process('c', ({ bus }) => void bus.subscribe('to.c', () => received.a.push(-1)))
    witness.start()
    simulation.network.partition(['a'], ['b'])
    await exchange('a')
    await exchange('b')
    simulation.processes.get('a')?.world.bus.publish('to.b', bytes('1'), {
      replyTo: 'inbox',
      onNoResponders: () => expect.unreachable(),
    })
    simulation.processes.get('a')?.world.bus.publish('to.c', bytes('1'))
    await exchange('a')
    expect(received).toEqual({ a: [-1], b: [] })
    simulation.network.heal()
    await exchange('a')
    expect(received.b).toEqual([0])
  })

  test('can still deliver messages that are in flight when it is cut', async () => {
    const { simulation, received, exchange } = pair(1)
    await exchange('a')
    simulation.processes.get('a')?.world.bus.publish('to.b', bytes('1'))
    simulation.network.partition(['a'], ['b'])
    await simulation.run({ untilMs: simulation.nowMs + 10 })
    expect(received.b).toEqual([0, 1])
  })
})

test('a disconnected process sends nothing, does not count as a subscriber, and learns when it is connected again', async () => {
  const { simulation, received, exchange } = pair(1)
  await exchange('a')
  const [a, b] = ['a', 'b'].map((name) => simulation.processes.get(name)?.world.bus ?? expect.unreachable())
  const reported: string[] = []
  b?.whenRegained?.(() => reported.push('regained'))
  simulation.network.disconnect('b')
  a?.publish('to.b', bytes('1'), { replyTo: 'to.a', onNoResponders: () => reported.push('no responders') })
  await exchange('b')
  expect([received, reported]).toEqual([{ a: [], b: [0] }, ['no responders']])
  simulation.network.reconnect('b')
  await exchange('a')
  await exchange('b')
  expect([received, reported]).toEqual([{ a: [0], b: [0, 0] }, ['no responders', 'regained']])
})

describe('a request to a dead process', () => {
  const request = async (kill: (process: ReturnType<Simulation['process']>) => void): Promise<boolean> => {
    const { simulation, exchange } = pair(1)
    await exchange('a')
    const victim = simulation.processes.get('b') ?? expect.unreachable()
    kill(victim)
    let reported = false
    simulation.processes.get('a')?.world.bus.publish('to.b', bytes('1'), {
      replyTo: 'inbox',
      onNoResponders: () => {
        reported = true
      },
    })
    await simulation.run({ untilMs: simulation.nowMs + 10 })
    victim.start()
    return reported
  }

  test('gets "no responders" after a crash', async () => {
    expect(await request((process) => process.crash())).toBe(true)
  })

  test('gets no reply after a power cut', async () => {
    expect(await request((process) => process.powerCut())).toBe(false)
  })

  test('may be sent to the dead member of a queue group, until it runs again', async () => {
    const simulation = new Simulation({ seed: 1 })
    const received: string[] = []
    const members = ['a', 'b'].map((name) => {
      const member = simulation.process(name, ({ bus, incarnation }) => {
        if (incarnation === 1) bus.subscribe('work', () => received.push(name), { queue: 'members' })
      })
      member.start()
      return member
    })
    const requester = simulation.process('requester')
    requester.start()
    const sendRequests = async (): Promise<number> => {
      received.length = 0
      await simulation.run({ untilMs: simulation.nowMs + 10 })
      for (let count = 0; count < 100; count++) requester.world.bus.publish('work', bytes(''))
      await simulation.run({ untilMs: simulation.nowMs + 10 })
      return received.length
    }
    expect(await sendRequests()).toBe(100)
    members[0]?.powerCut()
    expect(await sendRequests()).toBeLessThan(80)
    members[0]?.start()
    expect(await sendRequests()).toBe(100)
  })

  test('is received by the next run only', async () => {
    const { simulation, received, exchange } = pair(1)
    await exchange('a')
    simulation.processes.get('a')?.world.bus.publish('to.b', bytes('7'))
    simulation.processes.get('b')?.powerCut()
    simulation.processes.get('b')?.start()
    await exchange('a')
    expect(received.b).toEqual([0, 0])
  })
})

describe('a test', () => {
  test('sees each message when it is sent, and can cut the power of its sender at that moment', async () => {
    const { simulation, received, exchange } = pair(1)
    const seen: string[] = []
    simulation.network.observe(({ from, subject, payload }) => {
      seen.push(`${from} ${subject} ${text(payload)}`)
      if (text(payload) === '1') simulation.processes.get(from)?.powerCut()
    })
    await exchange('a', 4)
    expect(seen).toEqual(['a to.b 0', 'a to.b 1'])
    expect(received.b).toEqual([0, 1])
  })

  test('sees each copy of a message when it arrives', async () => {
    const { simulation, exchange } = pair(1, { duplicateProbability: 1 })
    const seen: string[] = []
    simulation.network.observeArrivals(({ from, to, payload }) => seen.push(`${from} ${to} ${text(payload)}`))
    await exchange('a', 1)
    expect(seen).toEqual(['a b 0', 'a b 0'])
  })

  test('decides about single messages', async () => {
    const { simulation, received, exchange } = pair(1)
    const stop = simulation.network.intercept(({ payload }) => {
      if (text(payload) === '1') return 'lose'
      return text(payload) === '2' ? { delayMs: 100 } : 'pass'
    })
    await exchange('a', 4)
    expect(received.b).toEqual([0, 3, 2])
    stop()
    await exchange('a', 3)
    expect(received.b).toEqual([0, 3, 2, 0, 1, 2])
  })

  test('has a line for each event, with descriptions of payloads', async () => {
    const printed: string[] = []
    const simulation = new Simulation({
      seed: 1,
      trace: { describe: (payload) => `“${text(payload)}”`, print: (line) => printed.push(line), keep: 2 },
    })
    const a = simulation.process('a')
    a.start()
    a.world.bus.subscribe('to.a', () => {})
    a.world.bus.publish('to.a', bytes('word'))
    a.world.bus.publish('to.none', bytes('?'))
    await simulation.run({ untilMs: 10 })
    simulation.note('test', 'done')
    expect(
      printed.map((line) =>
        line
          .trim()
          .replaceAll(/ +/g, ' ')
          .replaceAll(/\d+\.\d{3}/g, 'T'),
      ),
    ).toEqual([
      'T nobody a to.none 1 B “?”',
      'T start a incarnation 1',
      'T deliver a → a to.a 4 B left T “word”',
      'T note test done',
    ])
    expect(simulation.trace.lines()).toEqual(printed.slice(-2))
  })
})
