import { GroupClient } from '@verdict/admin'
import { groupName, namespace, ownerName } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { GroupWatch, type GroupWatchOptions } from '../src/console/group-watch.ts'
import { diagnose } from '../src/findings/diagnose.ts'
import type { Observation } from '../src/findings/observation.ts'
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
  return { watch, pass, requests: () => group.requestCounts.get('status') ?? 0 }
}

test('all windows share one request per second to each replica, and no requests are sent without a window', async () => {
  const { watch, pass, requests } = watchGroup()
  const windows = Array.from({ length: 100 }, () => watch.follow(() => {}))
  await pass(10_000)
  expect(requests()).toBeGreaterThan(3 * 5)
  expect(requests()).toBeLessThanOrEqual(3 * 10 + 5) // the leader is also asked for the services every 2 s
  for (const close of windows) close()
  await pass(1_000)
  const before = requests()
  await pass(60_000)
  expect(requests()).toBe(before)
})

test('the last known deferred calls stay visible while their service is down, and the outage is reported', async () => {
  const failed = situations['a failed call'].calls
  const unknown = failed.map(({ participant }) => ({ participant, failed: 0, calls: [], unknown: 'orders is down' }))
  const replies = [failed, unknown]
  const { watch, pass } = watchGroup({ requestCalls: () => Promise.resolve(replies.shift() ?? []) })
  watch.follow(() => {})
  await pass(40_000)
  expect(diagnose(await watch.look())).toMatchObject([
    { summary: 'A deferred call from orders has failed permanently: mailer.send.' },
    { level: 'wait', quote: { text: 'orders is down' } },
  ])
})

test('a service that does not report its deferred calls does not delay the observation', async () => {
  const { watch, pass } = watchGroup({ requestCalls: () => new Promise(() => {}) })
  const observation: Observation[] = []
  watch.follow((observed) => observation.push(observed))
  await pass(10_000)
  expect(observation.length).toBeGreaterThan(5)
})

test('slow replies about deferred calls are shown although the calls keep changing', async () => {
  const replies: (() => void)[] = []
  const { calls } = situations['a failed call']
  const { watch, pass } = watchGroup({
    requestCalls: () => new Promise((resolve) => replies.push(() => resolve(calls))),
  })
  const seen: Observation[] = []
  watch.follow((observed) => seen.push(observed))
  await pass(2_000)
  watch.invalidate()
  await pass(2_000)
  replies[0]?.()
  await pass(2_000)
  expect(seen.at(-1)?.calls).toEqual(calls)
  expect(replies).toHaveLength(2)
})

test('deferred calls from before a pause are not shown as current', async () => {
  const replies = [situations['a failed call'].calls]
  const { watch, pass } = watchGroup({ requestCalls: () => new Promise((resolve) => replies.splice(0).map(resolve)) })
  const seen: Observation[] = []
  const close = watch.follow((observed) => seen.push(observed))
  await pass(5_000)
  expect(seen.at(-1)?.calls).toHaveLength(1)
  close()
  await pass(60_000)
  const looked = watch.look()
  await pass(1_000)
  expect((await looked).calls).toEqual([])
})
