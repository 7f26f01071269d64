import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { beaconSubject, natsNameOf, peerNameOf, readBeacon } from '../../src/following/core/beacon.ts'
import {
  advanceChoice,
  type ChoiceEffect,
  type ChoiceEvent,
  needsTicks,
  newChoice,
  overlapTicks,
  probationTicks,
  silentTicks,
  spreadTicks,
  weightedTicks,
} from '../../src/following/core/choice.ts'

const [a, b, c] = ['a', 'b', 'c'].map((peer) => natsNameOf(peer, '00ff00', true)) as [string, string, string]
const servers = [a, b, c]
const released = natsNameOf('a', '00ff00', false)

/** A choice whose first connection has the number 0. Each method returns the effects. */
function start(server: string, { addresses = servers.length, dialsHang = false, chance = 0 } = {}) {
  const choice = newChoice(0, server, addresses, chance)
  const send = (event: ChoiceEvent) => advanceChoice(choice, event)
  /** Unless dials hang, those that have not opened a connection fail before the next tick. */
  const failDials = () =>
    choice.slots.flatMap(({ openDials }, slot) =>
      openDials > 0 && !dialsHang ? send({ kind: 'dialFailed', slot }) : [],
    )
  const beacon = (link: number, leader: string, term = 1) =>
    send({ kind: 'beacon', link, beacon: { term, server: leader } })
  return {
    choice,
    send,
    beacon,
    opened: (link: number, at: string, slot = servers.indexOf(at)) => send({ kind: 'opened', link, slot, server: at }),
    /** Before each tick, the `hearing` connections get a beacon of the last leader. */
    ticks: (count: number, ...hearing: number[]) =>
      Array.from({ length: count }, () => [
        ...hearing.flatMap((link) => beacon(link, choice.leader?.server ?? '', choice.leader?.term)),
        ...failDials(),
        ...send({ kind: 'tick' }),
      ]).flat(),
  }
}

/** A process whose leader c has fallen silent. It has the candidates 1 at a, and 2 at b. */
function afterSilence() {
  const process = start(c)
  process.beacon(0, c)
  process.ticks(silentTicks)
  process.opened(1, a)
  process.opened(2, b)
  return process
}

const only = (kind: ChoiceEffect['kind'], effects: readonly ChoiceEffect[]) =>
  effects.filter((each) => each.kind === kind)

test('a beacon and the name of a peer survive their encoding', () => {
  expect(readBeacon(beaconSubject({ term: 17, server: a }))).toEqual({ term: 17, server: a })
  expect(readBeacon('_leader.x.a')).toBeUndefined()
  expect([true, false].map((permits) => peerNameOf(natsNameOf('eu-b1', 'abc123', permits)))).toEqual(['eu-b1', 'eu-b1'])
})

test('a process at the server of the leader does nothing', () => {
  const { beacon, ticks } = start(c)
  expect([...beacon(0, c), ...ticks(1_000, 0)]).toEqual([])
})

test('a process at a server without beacons never looks for another, and needs no ticks', () => {
  const { choice, ticks } = start(released)
  expect(needsTicks(choice)).toBe(false)
  expect(ticks(100)).toEqual([])
})

describe('while the leader is heard through another server', () => {
  test('the process moves to the leader, and drains the previous connection later', () => {
    const { beacon, opened, ticks } = start(a)
    expect(beacon(0, c)).toEqual([0, 1, 2].map((slot) => ({ kind: 'dial', slot, address: slot, wanted: c })))
    expect(opened(1, c)).toEqual([])
    expect(beacon(1, c)).toEqual([{ kind: 'move', link: 1, wasSilent: false }])
    expect(ticks(overlapTicks - 1, 1)).toEqual([])
    expect(ticks(1, 1)).toEqual([{ kind: 'drain', link: 0 }])
  })

  test('the process waits for its turn, unless its server stops or falls silent', () => {
    const [patient, stopping, silent] = [
      start(a, { chance: 0.5 }),
      start(a, { chance: 0.5 }),
      start(a, { chance: 0.5 }),
    ]
    for (const { beacon } of [patient, stopping, silent]) expect(beacon(0, c)).toEqual([])
    expect(patient.ticks(spreadTicks / 2 - 1, 0)).toEqual([])
    expect(only('dial', patient.ticks(1, 0))).toHaveLength(3)
    expect(stopping.send({ kind: 'stopping', link: 0 })).toContainEqual({
      kind: 'dial',
      slot: 2,
      address: 2,
      wanted: c,
    })
    expect(only('dial', silent.ticks(silentTicks))).toHaveLength(3)
  })

  test('a connection that a load balancer gave to a follower is closed, and dialled again', () => {
    const { beacon, opened, ticks } = start(a)
    beacon(0, c)
    opened(1, b, 0)
    expect(beacon(1, c)).toEqual([{ kind: 'close', link: 1 }])
    expect(ticks(3, 0)).toContainEqual({ kind: 'dial', slot: 0, address: 0, wanted: c })
  })

  test('an unreachable leader is dialled about once a minute in the end, but at once after silence', () => {
    const { beacon, ticks } = start(a)
    beacon(0, c)
    ticks(3_000, 0)
    expect(only('dial', ticks(3_000, 0))).toHaveLength(10 * servers.length)
    expect(ticks(silentTicks)).toContainEqual({ kind: 'dial', slot: 1, address: 1, wanted: undefined })
  })

  test('a server that announces its stop is left for a follower, without a loss', () => {
    const { beacon, opened, send, ticks } = start(a)
    beacon(0, c)
    ticks(1, 0)
    expect(only('dial', send({ kind: 'stopping', link: 0 }))).toHaveLength(3)
    opened(1, b)
    expect(only('move', ticks(2, 0, 1))).toEqual([{ kind: 'move', link: 1, wasSilent: false }])
  })
})

describe('while no leader is heard', () => {
  test('the process keeps its connection, and one to each other server', () => {
    const { ticks } = afterSilence()
    expect(new Set(ticks(1_000).map((effect) => JSON.stringify(effect)))).toEqual(
      new Set([JSON.stringify({ kind: 'dial', slot: 2, address: 2 })]),
    )
  })

  test.each([
    ['each address is dialled once', 3, [0, 1, 2]],
    ['a load balancer is dialled six times', 1, [0, 0, 0, 0, 0, 0]],
  ])('%s while the handshakes take long', (_, addresses, dialled) => {
    const { ticks } = start(c, { addresses, dialsHang: true })
    expect(ticks(100)).toMatchObject(dialled.map((address) => ({ kind: 'dial', address })))
  })

  test('a second connection to a server is closed, so that a load balancer gets another try', () => {
    const { opened, ticks } = afterSilence()
    opened(3, a, 2)
    expect(only('close', ticks(silentTicks))).toEqual([{ kind: 'close', link: 3 }])
  })

  test('the process moves at the first beacon of the next leader, and does not wait for the silent server', () => {
    const { beacon, ticks } = afterSilence()
    expect(only('move', beacon(1, b, 2))).toEqual([])
    expect(beacon(2, b, 2)).toEqual([
      { kind: 'move', link: 2, wasSilent: true },
      { kind: 'close', link: 1 },
    ])
    expect(ticks(overlapTicks, 2)).toEqual([{ kind: 'close', link: 0 }])
  })

  test('the end of a stall of the leader causes no move, whichever connection hears it first', () => {
    const { beacon, opened, ticks } = afterSilence()
    opened(3, c)
    // A blocked event loop reads many beacons from one socket before it reads the next.
    const effects = [...[1, 1, 1, 2, 3, 3].flatMap((link) => beacon(link, c)), ...ticks(1), ...beacon(0, c)]
    expect(effects).toEqual([1, 2, 3].map((link) => ({ kind: 'close', link })))
  })

  test('a process that is cut from the leader moves to a follower, and returns after a probation', () => {
    const { opened, ticks } = afterSilence()
    expect(only('move', ticks(2, 1, 2))).toEqual([{ kind: 'move', link: 1, wasSilent: true }])
    opened(3, c)
    expect(only('move', ticks(probationTicks - 1, 1, 3))).toEqual([])
    expect(only('move', ticks(1, 1, 3))).toEqual([{ kind: 'move', link: 3, wasSilent: false }])
  })

  test('a dead connection is replaced by a new one to the same server', () => {
    const { opened, ticks } = afterSilence()
    opened(3, c)
    expect(only('move', ticks(2, 1, 2, 3))).toEqual([{ kind: 'move', link: 3, wasSilent: true }])
  })
})

test('a deposed leader is ignored, but a restored group with a lower term is not', () => {
  const { choice, beacon, ticks } = start(a)
  beacon(0, a, 9)
  expect(beacon(0, c, 8)).toEqual([])
  ticks(silentTicks)
  beacon(0, c, 1)
  expect(choice.leader).toMatchObject({ term: 1, server: c })
})

test('queue subscriptions have extra weight for a while after the last change of leader', () => {
  const { beacon, ticks } = start(a)
  expect(only('weigh', beacon(0, c))).toEqual([])
  expect(only('weigh', beacon(0, b, 2))).toEqual([{ kind: 'weigh', isWeighted: true }])
  ticks(10, 0)
  expect(only('weigh', [...beacon(0, a, 3), ...ticks(weightedTicks - 1, 0)])).toEqual([])
  expect(ticks(1, 0)).toEqual([{ kind: 'weigh', isWeighted: false }])
})

test('after any events, every other connection is closed exactly once when the process is at the leader', async () => {
  const step = fc.record({
    kind: fc.constantFrom('tick', 'tick', 'opened', 'beacon', 'beacon', 'disconnected', 'stopping', 'reconnected'),
    link: fc.nat(),
    slot: fc.nat(2),
    term: fc.nat(3),
    server: fc.constantFrom(a, b, c, released),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
      const { send, beacon, ticks } = start(a)
      const open = new Set([0])
      let [current, count] = [0, 1]
      const carryOut = (effects: readonly ChoiceEffect[]): void => {
        for (const effect of effects) {
          if (effect.kind === 'dial' || effect.kind === 'weigh') continue
          expect(open.has(effect.link) && effect.link !== current).toBe(true)
          if (effect.kind === 'move') current = effect.link
          else open.delete(effect.link)
        }
      }
      for (const { kind, link, slot, term, server } of steps) {
        if (kind === 'opened') open.add(count++)
        carryOut(
          send({ kind, link: kind === 'opened' ? count - 1 : link % count, slot, server, beacon: { term, server } }),
        )
      }
      const fresh = natsNameOf('d', '00ff00', true)
      carryOut(send({ kind: 'reconnected', link: current, server: fresh }))
      carryOut(beacon(current, fresh, 4))
      carryOut(ticks(overlapTicks, current))
      expect([...open]).toEqual([current])
    }),
  )
})
