import { namespace } from '@verdict/protocol'
import { Simulation } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import type { Card } from '../src/server/core/card.ts'
import { PeerWatch } from '../src/server/peer-watch.ts'

function cardOf(name: string): Card {
  return { name, process: name, peers: ['a', 'b', 'c'], voters: [], learners: [], isRunning: true, counts: {} }
}

test('a server reports the silence of each of its peers, and of no other sender', async () => {
  const simulation = new Simulation({ seed: 1 })
  const [listener, sender] = [simulation.process('a'), simulation.process('b')]
  listener.start()
  sender.start()
  const watch = new PeerWatch(listener.world, namespace(), 'main', cardOf('a'))
  const other = new PeerWatch(sender.world, namespace(), 'main', cardOf('b'))
  sender.world.clock.after(10_000, () => {
    other.send(cardOf('b'))
    other.send(cardOf('stranger'))
  })
  await simulation.runUntil(() => watch.others.length === 2, { withinMs: 20_000 })
  const { name, runningMs, peers } = watch.links
  expect([name, Math.round(runningMs / 1_000)]).toEqual(['a', 10])
  expect(peers.map((peer) => `${peer.name} ${Math.round(peer.silentMs / 1_000)}`)).toEqual(['b 0', 'c 10'])
})
