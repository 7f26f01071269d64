import { groupName, namespace, ownerName } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { GroupWatch, type GroupWatchOptions } from '../src/console/group-watch.ts'
import { judge } from '../src/findings/diagnose.ts'
import type { Observation } from '../src/findings/observation.ts'
import { GroupClient } from '../src/requests/group-client.ts'
import { FakeGroup } from './fake-group.ts'
import { situations } from './situations.ts'

/** Observes a group of three replicas, on virtual time. */
function watchGroup(options: Pick<GroupWatchOptions, 'requestCalls'> = {}) {
  const group = new FakeGroup({ leader: 'n1' })
  const { simulation } = group
  const site = simulation.process('console')
  site.start()
  const { world } = site
  const watch = new GroupWatch({ name: groupName('main'), address: 'simulated', clock: world.clock, ...options })
  watch.connected(new GroupClient(world, namespace(), ownerName('cli')))
  const pass = async (ms: number): Promise<void> => {
    const endMs = simulation.nowMs + ms
    simulation.plan(ms, () => {})
    await simulation.runUntil(() => simulation.nowMs >= endMs, { withinMs: ms + 1 })
  }
  return { watch, pass, requests: () => group.asked.get('status') ?? 0 }
}

test('many windows share one request a second to each replica, and without a window there is none', async () => {
  const { watch, pass, requests } = watchGroup()
  const windows = Array.from({ length: 100 }, () => watch.follow(() => {}))
  await pass(10_000)
  expect(requests()).toBeGreaterThan(3 * 5)
  expect(requests()).toBeLessThanOrEqual(3 * 10)
  for (const close of windows) close()
  await pass(1_000)
  const before = requests()
  await pass(60_000)
  expect(requests()).toBe(before)
})

test('what is known of deferred calls stays while their service is down, and the page says that it is', async () => {
  const failed = situations['a failed call'].calls
  const unknown = failed.map(({ participant }) => ({ participant, failed: 0, calls: [], unknown: 'orders is down' }))
  const replies = [failed, unknown]
  const { watch, pass } = watchGroup({ requestCalls: () => Promise.resolve(replies.shift() ?? []) })
  watch.follow(() => {})
  await pass(40_000)
  expect(judge(await watch.look())).toMatchObject([
    { sentence: 'A call from orders has failed permanently: mailer.send.' },
    { level: 'wait', said: { text: 'orders is down' } },
  ])
})

test('a service that does not tell its deferred calls delays nothing', async () => {
  const { watch, pass } = watchGroup({ requestCalls: () => new Promise(() => {}) })
  const seen: Observation[] = []
  watch.follow((observed) => seen.push(observed))
  await pass(10_000)
  expect(seen.length).toBeGreaterThan(5)
})
