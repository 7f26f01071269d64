// Restarts, failovers and physical copies, which all have the same store on another running server.
import type { StoreIdentity } from '@verdict/participant'
import { hasCopyMark, setCopyMark } from '@verdict/participant/internal'
import { type Epoch, type GroupId, ownerName } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import type { Retention } from './group.ts'
import { Stage } from './stage.ts'
import { under } from './wire.ts'

const on = (server: string): StoreIdentity => ({
  place: 'shop',
  lineage: 'shop',
  text: `the shop at ${server}`,
  server,
})
const [blue, green] = [on('blue'), on('green')]
const previousRelease: StoreIdentity = { place: 'shop', lineage: 'shop', text: 'the shop' }

/** The longest time until an instance has repeated its checks, and begun a search. */
const checkedMs = 6_500

type Reached = StoreIdentity | 'refuses' | 'hangs'

/** The floors of one server. The instances share all other data. A restart keeps the first word of a server's name. */
class Floors {
  readonly #floors = new Map<GroupId, Epoch>()
  commits: 'succeed' | 'fail' | 'hang' = 'succeed'
  /** What the server reports about its replication. */
  isReplicating = false
  /** Sends a commit to a replica. */
  replicate: ((group: GroupId, floor: Epoch) => void) | undefined

  get isMarked(): boolean {
    return hasCopyMark(this.#floors)
  }

  async floors(): Promise<ReadonlyMap<GroupId, Epoch>> {
    return new Map(this.#floors)
  }

  async raiseFloor(group: GroupId, floor: Epoch): Promise<'raised' | 'stood'> {
    if (this.commits === 'hang') await new Promise(() => undefined)
    if (this.commits === 'fail') throw new Error('the commit has failed')
    if (floor <= (this.#floors.get(group) ?? 0)) return 'stood'
    this.#floors.set(group, floor)
    this.replicate?.(group, floor)
    return 'raised'
  }
}

/** Starts one instance of beta on each store. A script changes what their addresses reach. */
async function setUp(stores: readonly StoreIdentity[], retention?: Retention) {
  const reached: Reached[] = [...stores]
  const state = { next: [...stores.keys()], looks: 0, failingLooks: 0 }
  const data = { blue: new Floors(), green: new Floors() }
  const stage = await Stage.set({
    retention,
    services: {
      alpha: {},
      beta: {
        instances: stores.length,
        adapt(resource) {
          const [start, look] = [resource.start.bind(resource), resource.look.bind(resource)]
          const index = state.next.shift() ?? 0
          const identify = async (): Promise<StoreIdentity> => {
            const found = reached[index]
            if (found === 'hangs') await new Promise(() => undefined)
            if (typeof found !== 'object') throw new Error('connection refused')
            return found
          }
          resource.start = async (context) => ({ ...(await start(context)), store: await identify() })
          resource.identify = identify
          if (stores.length > 1) {
            const floors = async (): Promise<Floors> =>
              (await identify()).server?.startsWith('green') ? data.green : data.blue
            resource.floors = async () => (await floors()).floors()
            resource.raiseFloor = async (group, floor) => (await floors()).raiseFloor(group, floor)
            resource.isReplicating = async () => (await floors()).isReplicating
          }
          resource.look = (id) => {
            state.looks += 1
            return state.failingLooks-- > 0 ? Promise.reject(new Error('connection lost')) : look(id)
          }
        },
      },
    },
  })
  await stage.pass(1_000)
  /** Restarts an instance on a store, and returns how long its start took. */
  async function restart(number: number, store: StoreIdentity): Promise<number> {
    const sinceMs = stage.simulation.nowMs
    reached[number - 1] = store
    state.next.push(number - 1)
    stage.beta.restart(number)
    await stage.until(() => stage.beta.serving.has(`beta-${number}`))
    return stage.simulation.nowMs - sinceMs
  }
  const isReady = (number: number): boolean | undefined => stage.beta.serving.get(`beta-${number}`)?.isReady
  return { stage, reached, state, data, restart, isReady }
}

/** Commits transfers, and returns the instances of beta that have run them. */
async function workers(stage: Stage): Promise<string[]> {
  const before = stage.beta.executed.length
  for (let round = 0; round < 12; round += 1) {
    const run = stage.client[round % 2 === 0 ? 'transfer' : 'submit']('alpha', 'beta', { amount: 1 })
    await stage.until(() => run.done)
    expect(run.result).toBe('committed')
  }
  return [...new Set(stage.beta.executed.slice(before).map((line) => line.split(' ')[0] ?? ''))].toSorted()
}

test('R9: an instance that starts on a copy takes no calls, names both servers, and the running one stays', async () => {
  const { stage, restart, isReady } = await setUp([blue, blue])
  expect(await restart(2, green)).toBeLessThan(500)
  expect(await workers(stage)).toEqual(['beta-1'])
  await stage.pass(120_000)
  expect([await workers(stage), isReady(1), isReady(2)]).toEqual([['beta-1'], true, false])
  expect(stage.beta.failures.map(({ error }) => String(error))).toEqual([
    expect.stringMatching(/uses the shop at green \(green\).*uses the shop at blue \(blue\)/),
  ])
})

test.each<[string, StoreIdentity, Reached]>([
  ['has restarted or failed over', blue, green],
  ['is down', blue, 'refuses'],
  ['does not answer', blue, 'hangs'],
  ['has become read-only', blue, { ...blue, isReadOnly: true }],
  ['is unknown, as in the previous release', previousRelease, previousRelease],
])('an instance takes calls at once if the server of a running one %s', async (_, first, now) => {
  const { stage, reached, restart, isReady } = await setUp([first, first])
  reached[0] = now
  expect(await restart(2, green)).toBeLessThan(now === 'hangs' ? 4_500 : 500)
  expect([isReady(2), stage.beta.failures]).toEqual([true, []])
})

test('an instance joins at once if its own server restarts while it starts', async () => {
  const { stage, reached, restart, isReady } = await setUp([blue, blue])
  stage.wire.rewrite('standing from beta', (message) => {
    if (message.type === 'standing' && message.serverCheck === 'requested') reached.fill(green)
    return message
  })
  await restart(2, on('stopping'))
  expect([isReady(2), stage.beta.failures]).toEqual([true, []])
})

test('R9: of two instances that start at the same time on two primaries, exactly one works', async () => {
  // An earlier start on the copy would have marked it, and the mark would decide.
  const { stage, reached, state } = await setUp([blue, blue])
  reached[1] = green
  // Each has heard of the other before either decides.
  const recalled = stage.wire.hold('recalled')
  const requests = stage.wire.hold('standing', ({ message }) => 'serverCheck' in message)
  state.next.push(0, 1)
  for (const number of [1, 2]) stage.beta.restart(number)
  await stage.pass(500)
  recalled.release()
  await stage.until(() => requests.messages.length === 2)
  requests.release()
  await stage.until(() => stage.beta.serving.size === 2)
  expect(await workers(stage)).toHaveLength(1)
})

test('R9: a second instance on a copy waits for the original, although the first one could reply sooner', async () => {
  const { stage, reached, state, isReady } = await setUp([blue, blue, blue])
  reached.fill(green, 1)
  state.next.push(1, 2)
  stage.beta.crash(3)
  const requests = stage.wire.hold('standing', ({ message }) => 'serverCheck' in message)
  stage.beta.restart(2)
  await stage.until(() => requests.messages.length > 0)
  const replies = stage.wire.hold('standing from beta', ({ from }) => from === 'beta-1')
  stage.beta.restart(3)
  await stage.pass(100)
  for (const held of [requests, replies]) held.release()
  await stage.pass(11_000)
  expect([isReady(1), isReady(2), isReady(3)]).toEqual([true, false, false])
})

test('a refused instance joins as soon as the running one has followed the failover', async () => {
  const { stage, reached, restart, isReady } = await setUp([blue, blue])
  await restart(2, green)
  reached[0] = green
  await stage.until(() => isReady(2) === true, 11_000)
  expect(await workers(stage)).toEqual(['beta-1', 'beta-2'])
})

test('R9: a refused instance outwaits restarts of the original, and joins once that is gone', async () => {
  const { stage, reached, data, restart, isReady } = await setUp([blue, blue])
  data.blue.commits = 'fail'
  await restart(2, green)
  reached[0] = 'refuses'
  await stage.pass(120_000)
  expect(isReady(2)).toBe(false)
  reached[0] = on('blue again')
  await stage.pass(11_000)
  stage.beta.crash(1)
  await stage.pass(45_000)
  await restart(1, on('blue again'))
  expect([isReady(1), isReady(2)]).toEqual([true, false])
  await stage.pass(11_000)
  stage.beta.crash(1)
  await stage.until(() => isReady(2) === true, 70_000)
  expect(await workers(stage)).toEqual(['beta-2'])
})

/** Starts the second instance on a copy, while the first one works on the original. */
async function setUpMarkedCopy(stores = [blue, blue]) {
  const scene = await setUp(stores)
  await scene.restart(2, green)
  await scene.stage.pass(500)
  expect([scene.data.blue.isMarked, scene.data.green.isMarked]).toEqual([false, true])
  return scene
}

test('R9: a copy that has seen the original commit stays refused however long that is gone', async () => {
  const { stage, restart, isReady } = await setUpMarkedCopy()
  stage.beta.crash(1)
  await stage.pass(300_000)
  expect(isReady(2)).toBe(false)
  expect(String(stage.beta.failures.at(-1)?.error)).toMatch(/has kept committing.*verdict store accept beta --database/)
  await restart(2, on('green again'))
  await stage.pass(120_000)
  expect(isReady(2)).toBe(false)
  await restart(1, blue)
  expect(await workers(stage)).toEqual(['beta-1'])
})

test('R9: instances that start together on a marked copy free neither it nor each other', async () => {
  const { stage, reached, state, data, isReady } = await setUpMarkedCopy()
  reached.fill(green)
  state.next.push(0, 1)
  for (const number of [1, 2]) stage.beta.restart(number)
  await stage.pass(120_000)
  expect([isReady(1), isReady(2), data.green.isMarked]).toEqual([false, false, true])
})

test('R9: the original works if it starts together with a marked copy', async () => {
  const { stage, state, isReady } = await setUpMarkedCopy()
  for (let round = 0; round < 6; round += 1) {
    state.next.push(0, 1)
    for (const number of [1, 2]) stage.beta.restart(number)
    await stage.pass(11_000)
    expect([isReady(1), isReady(2)]).toEqual([true, false])
  }
})

test('R9: a copy that cannot store its mark stays refused, and stores it later', async () => {
  const { stage, data, restart, isReady } = await setUp([blue, blue])
  data.green.commits = 'fail'
  await restart(2, green)
  await stage.pass(500)
  stage.beta.crash(1)
  await stage.pass(120_000)
  data.green.commits = 'succeed'
  await stage.pass(checkedMs)
  expect([isReady(2), data.green.isMarked]).toEqual([false, true])
})

/** Starts the last instance on a replica that does not report its replication. Its lags repeat. */
async function setUpReplica(stores: readonly StoreIdentity[], lagsMs: readonly number[]) {
  const scene = await setUp(stores)
  const { stage, data } = scene
  const { clock } = stage.beta.instance(1).world
  let commits = 0
  data.blue.replicate = (group, floor) =>
    void clock.after(lagsMs[commits++ % lagsMs.length] ?? 0, () => void data.green.raiseFloor(group, floor))
  await scene.restart(stores.length, green)
  return scene
}

test.each([
  ['at once', [0]],
  ['shortly after their messages', [200]],
  ['at once, and then a second late', [0, 1_000]],
])('a replica gets no mark while the probes arrive %s, but does once they stop', async (_, lagsMs) => {
  const { stage, data, isReady } = await setUpReplica([blue, blue], lagsMs)
  await stage.pass(60_000)
  expect([isReady(2), data.green.isMarked]).toEqual([false, false])
  data.blue.replicate = undefined
  await stage.until(() => data.green.isMarked, 20_000)
})

test('a replica gets no mark if several instances report their probes', async () => {
  const { stage, data, isReady } = await setUpReplica([blue, blue, blue, blue], [0])
  await stage.pass(60_000)
  expect([isReady(4), data.green.isMarked]).toEqual([false, false])
})

test('R9: a delayed replica gets no mark, and its instance stays refused until the replication has stopped', async () => {
  const { stage, data, restart, isReady } = await setUp([blue, blue])
  data.green.isReplicating = true
  await restart(2, green)
  await stage.pass(20_000)
  stage.beta.crash(1)
  await stage.pass(180_000)
  expect([isReady(2), data.green.isMarked]).toEqual([false, false])
  data.green.isReplicating = false
  await stage.until(() => isReady(2) === true, 70_000)
})

test('an operator frees a marked store within seconds, but not while the other primary is in use', async () => {
  const { stage, data, isReady } = await setUpMarkedCopy()
  await setCopyMark(data.green, false)
  await stage.pass(11_000)
  expect([isReady(2), data.green.isMarked]).toEqual([false, true])
  stage.beta.crash(1)
  await stage.pass(11_000)
  await setCopyMark(data.green, false)
  await stage.until(() => isReady(2) === true, 10_000)
  expect(await workers(stage)).toEqual(['beta-2'])
})

test.each(['fail', 'hang'] as const)("a failover recovers by itself if the old primary's commits %s", async (how) => {
  const { stage, data, restart, isReady } = await setUp([blue, blue])
  data.blue.commits = how
  await restart(2, green)
  await stage.pass(20_000)
  stage.beta.crash(1)
  await stage.until(() => isReady(2) === true, 70_000)
  expect(data.green.isMarked).toBe(false)
})

test('a probe that commits only after the address has followed the failover marks nothing', async () => {
  const { stage, reached, data, restart, isReady } = await setUp([blue, blue])
  const floors = data.blue.floors.bind(data.blue)
  data.blue.floors = () => {
    reached[0] = green
    return floors()
  }
  await restart(2, green)
  await stage.pass(200)
  expect([reached[0], isReady(2), data.green.isMarked]).toEqual([green, false, false])
  stage.beta.crash(1)
  await stage.until(() => isReady(2) === true, 70_000)
})

test('a working instance that has followed its address clears the mark there, also after a failure', async () => {
  const { stage, reached, data, restart, isReady } = await setUpMarkedCopy()
  stage.beta.crash(2)
  data.green.commits = 'fail'
  reached[0] = green
  await stage.pass(checkedMs)
  data.green.commits = 'succeed'
  await stage.pass(checkedMs)
  expect(await restart(1, green)).toBeLessThan(500)
  expect(isReady(1)).toBe(true)
})

test('an instance that joins a working instance on a marked store clears the mark at once', async () => {
  const { data, restart, isReady } = await setUp([blue, blue])
  await setCopyMark(data.blue, true)
  expect(await restart(2, blue)).toBeLessThan(500)
  expect([isReady(2), data.blue.isMarked]).toEqual([true, false])
})

test('an ordinary start after a restart of the database writes neither a probe nor a mark', async () => {
  const { stage, reached, data, restart } = await setUp([blue, blue])
  reached[0] = on('blue again')
  await restart(2, on('blue again'))
  await stage.pass(11_000)
  expect([...(await data.blue.floors()).keys()].filter((group) => group !== stage.group.id)).toEqual([])
})

test('R9: an instance that has taken over reports it if the other primary comes back, but not for a restart', async () => {
  const { stage, reached, data, restart, isReady } = await setUp([blue, blue])
  data.blue.commits = 'fail'
  /** Watches the status for a while, and returns all urgent findings so far. */
  async function findings(): Promise<string[]> {
    const subject = under.status(stage.group.id, stage.group.leader.name, ownerName('ops'))
    for (let second = 0; second < 21; second += 1) {
      stage.wire.request('ops', subject, { type: 'status', instances: true, fresh: true })
      await stage.pass(1_000)
    }
    return stage.wire
      .all('instanceReport from beta')
      .flatMap(({ message }) => (message.type === 'instanceReport' && message.condition?.findings) || [])
      .flatMap(({ what, isUrgent }) => (isUrgent ? [what] : []))
  }
  await restart(2, green)
  reached[0] = 'refuses'
  const hearAgain = stage.wire.lose('standing from beta')
  await stage.until(() => isReady(2) === true, 70_000)
  hearAgain()
  const restarted = on('green again')
  for (const now of [
    [green, green],
    [restarted, restarted],
    [restarted, 'refuses'],
  ] as const) {
    reached.splice(0, 2, ...now)
    expect(await findings()).toEqual([])
  }
  reached.splice(0, 2, blue, green)
  expect((await findings())[0]).toMatch(/two separate copies.*the shop at green.*the shop at blue/)
  expect([isReady(1), isReady(2)]).toEqual([true, true])
})

test('R9: a refused instance does not join because it has lost NATS', async () => {
  const { stage, data, restart, isReady } = await setUp([blue, blue])
  data.blue.commits = 'fail'
  await restart(2, green)
  const { bus } = stage.beta.instance(2).world
  bus.trouble = () => 'The connection is lost.'
  stage.simulation.network.disconnect('beta-2')
  await stage.pass(120_000)
  bus.trouble = () => undefined
  stage.simulation.network.reconnect('beta-2')
  await stage.pass(1_000)
  expect(isReady(2)).toBe(false)
})

test('R9: a refused instance neither acknowledges nor votes, and ends its prepared branches once it joins', async () => {
  const { stage, data, restart } = await setUp([blue, blue])
  data.blue.commits = 'fail'
  stage.beta.crash(2)
  const stopLosing = stage.wire.lose('outcome to beta')
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => stage.wire.has('outcome to beta'))
  await restart(2, green)
  stage.beta.crash(1)
  stopLosing()
  await stage.pass(5_000)
  const late = stage.client.submit('alpha', 'beta', { amount: 1, budgetMs: 1_000 })
  await stage.pass(30_000)
  expect([stage.beta.database.prepared().length, stage.wire.has('ack from beta')]).toEqual([1, false])
  expect(stage.wire.all('vote from beta').filter(({ from }) => from === 'beta-2')).toEqual([])
  expect(late.result).not.toBe('committed')
  stage.wire.lose('outcome to beta')
  await stage.until(() => stage.group.record(transfer.id)?.settled === true)
})

/** Runs four transfers until they are settled, and returns their ids. */
async function settle(stage: Stage) {
  const runs = []
  for (let round = 0; round < 4; round += 1) {
    const run = stage.client.transfer('alpha', 'beta')
    runs.push(run)
    await stage.until(() => run.done)
    await stage.rest()
  }
  return runs.map(({ id }) => id)
}

test('R16: after a failover, exactly the settled commits that the new primary lacks are hazards', async () => {
  const { stage, reached, state } = await setUp([blue])
  const ids = await settle(stage)
  stage.beta.database.failover({ kind: 'from-last', record: 'prepare', older: 1 })
  reached[0] = { ...green, isReadOnly: true } // a standby may still catch up
  await stage.pass(checkedMs)
  expect(stage.group.status().hazardous).toBe(0)
  reached[0] = green
  state.failingLooks = 2
  await stage.pass(checkedMs + 2_000)
  const lost = [{ participant: 'beta', kind: 'effects-lost' }]
  expect(ids.map((id) => stage.group.record(id)?.hazards)).toMatchObject([[], [], lost, lost])
})

test('a restart that loses nothing costs one read for each commit, and reports no hazard', async () => {
  const { stage, reached, state } = await setUp([blue])
  await settle(stage)
  state.looks = 0
  await stage.pass(checkedMs)
  reached[0] = green
  await stage.pass(3 * checkedMs)
  expect([state.looks, stage.wire.has('hazard from beta')]).toEqual([4, false])
})

test('a commit whose row was cleaned up is not reported as lost', async () => {
  const { stage, reached } = await setUp([blue], { keptEpochs: 3, epochMs: 2_000 })
  await settle(stage)
  await stage.until(() => stage.beta.database.rows().length === 0)
  reached[0] = green
  await stage.pass(checkedMs)
  expect(stage.wire.has('hazard from beta')).toBe(false)
})

test.each(['transfer', 'submit'] as const)(
  'two services whose migrations wait for the same undecided %s both start after a loss of the leader',
  async (how) => {
    using _ = collectWarnings()
    const prepared: number[] = []
    let stage: Stage | undefined
    const migrating = (name: string) => ({
      migrate: () => stage && prepared.push(stage.service(name).database.prepared().length),
    })
    stage = await Stage.set({ services: { alpha: migrating('alpha'), beta: migrating('beta') } })
    const { alpha, beta } = stage
    const stopLosing = stage.wire.lose('vote from beta')
    stage.client[how]('alpha', 'beta')
    await stage.until(() => [alpha, beta].every(({ database }) => database.prepared().length === 1))
    stage.client.process.crash()
    stage.group.crashLeader()
    for (const service of [alpha, beta]) service.restart()
    stopLosing()
    await stage.until(() => prepared.length === 2, 30_000)
    expect([prepared, alpha.balance() + beta.balance()]).toEqual([[0, 0], 200])
  },
)
