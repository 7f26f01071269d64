import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Turns } from '../src/clients/turns.ts'

/** Turns for clients that hold the session from `begin` to `commit`. */
function session(limits: { longestWaitMs: number; totalWaitMs: number }) {
  const open = new Set<object>()
  const sent: string[] = []
  const stalls: number[] = []
  const turns = new Turns({
    ...limits,
    holdsSession: (client) => open.has(client),
    blocksOthers: (client) => open.has(client),
    onStall: () => void stalls.push(performance.now()),
  })
  const send = (client: object | undefined, text: string) =>
    turns.run(client, async () => {
      sent.push(text)
      if (client && text === 'begin') open.add(client)
      if (client && text === 'commit') open.delete(client)
    })
  const transaction = async (work: (client: object) => Promise<unknown>) => {
    const client = {}
    await send(client, 'begin')
    await work(client)
    await send(client, 'commit')
    turns.release(client)
  }
  return { turns, send, transaction, sent, stalls }
}

const patient = { longestWaitMs: 3_600_000, totalWaitMs: Number.POSITIVE_INFINITY }

test('statements without a client are sent at once while no client needs the session', async () => {
  const { send, sent } = session(patient)
  const replies = [send(undefined, 'a'), send(undefined, 'b')]
  expect(sent).toEqual(['a', 'b'])
  await Promise.all(replies)
})

test('waiting clients get their turns in the order of their arrival', async () => {
  const { send, transaction, sent } = session(patient)
  const names = Array.from({ length: 2_000 }, (_, at) => String(at))
  await Promise.all(names.map((name) => transaction((client) => send(client, name))))
  expect(sent).toEqual(names.flatMap((name) => ['begin', name, 'commit']))
})

test('a client without a transaction does not keep others waiting while it pauses', async () => {
  const { send, sent } = session(patient)
  await send({}, 'of a client that is never released')
  await pause(1)
  await send(undefined, 'of the pool')
  expect(sent).toHaveLength(2)
})

test('a client that polls without a pause lets a waiting statement pass', async () => {
  const { send, sent } = session(patient)
  const poller = {}
  const poll = async () => {
    while (!sent.includes('awaited') && sent.length < 1_000) await send(poller, 'poll')
  }
  await Promise.all([poll(), send(undefined, 'awaited')])
  expect(sent.length).toBeLessThan(1_000)
})

test('the waits of a loop that stalls in every round add up to little more than the first', async () => {
  const longestWaitMs = 200
  const rounds = 20
  const { send, transaction, stalls } = session({ ...patient, longestWaitMs })
  for (let round = 0; round < rounds; round += 1) await transaction(() => pause(1).then(() => send(undefined, 'guest')))
  expect(stalls).toHaveLength(rounds)
  expect(Number(stalls.at(-1)) - Number(stalls[0])).toBeLessThan((longestWaitMs * rounds) / 2)
})

test('short pauses of many transactions stall once their sum reaches the limit', async () => {
  const { transaction, stalls } = session({ ...patient, totalWaitMs: 30 })
  await Promise.all(Array.from({ length: 10 }, () => transaction(() => pause(20))))
  expect(stalls).not.toEqual([])
})

test('a patient statement waits for its turn beyond both limits', async () => {
  const { turns, transaction, sent, stalls } = session({ longestWaitMs: 1, totalWaitMs: 1 })
  const send = async () => void sent.push('patient')
  await Promise.all([transaction(() => pause(30)), turns.run({}, send, Number.POSITIVE_INFINITY)])
  expect(sent).toEqual(['begin', 'commit', 'patient'])
  expect(stalls).toEqual([])
})

test('the statement with the least patience stalls first', async () => {
  const { turns, transaction, sent } = session({ ...patient, longestWaitMs: 1 })
  const send = (text: string, untilMs: number) => turns.run({}, async () => void sent.push(text), untilMs)
  await transaction(async () => {
    await pause(1)
    void send('late', Number.POSITIVE_INFINITY)
    await send('early', 0)
  })
  expect(sent.slice(0, 2)).toEqual(['begin', 'early'])
})

test('a patient statement that its holder awaits stalls when its own time is over', async () => {
  const { turns, transaction, stalls } = session({ ...patient, longestWaitMs: 1 })
  await transaction(() => pause(1).then(() => turns.run({}, async () => undefined, 0)))
  expect(stalls).toHaveLength(1)
})

test('a patient statement whose own time is over waits as long as any other', async () => {
  const { turns, transaction, sent, stalls } = session(patient)
  await Promise.all([transaction(() => pause(30)), turns.run({}, async () => void sent.push('patient'), 0)])
  expect(sent).toEqual(['begin', 'commit', 'patient'])
  expect(stalls).toEqual([])
})

test('the end of the branch passes waiting statements on, so that their session can refuse them', async () => {
  const { turns, send, sent } = session(patient)
  const [begun, waiting] = [send({}, 'begin'), send({}, 'waiting')]
  await begun
  expect(sent).toEqual(['begin'])
  turns.end()
  await waiting
  expect(sent).toEqual(['begin', 'waiting'])
})
