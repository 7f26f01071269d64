import type { StoreIdentity } from '@verdict/participant'
import { type Move, ownerName, participantName } from '@verdict/protocol'
import { expect, test } from 'vitest'
import type { ServiceContract, ServiceOptions } from './service.ts'
import { Stage } from './stage.ts'
import { under } from './wire.ts'

const blue: StoreIdentity = { place: 'blue', lineage: 'blue', text: 'the database at db:5432' }
const green: StoreIdentity = { ...blue, place: 'green', lineage: 'green' }

/** The longest time until an instance has repeated its checks. */
const checkedMs = 5_500

/** What the address of an instance of beta reaches. */
type Reached = StoreIdentity | 'no tables' | 'nothing'

/**
 * Starts beta on the store blue. A script changes what its instances start on, and what the address of each one
 * reaches.
 */
async function setUp(options: ServiceOptions = {}) {
  const stores = { startsOn: blue, reached: [] as Reached[] }
  const adapt: ServiceOptions['adapt'] = (resource) => {
    const [start, store, index] = [resource.start.bind(resource), stores.startsOn, stores.reached.length]
    stores.reached.push(store)
    resource.start = async (context) => ({ ...(await start(context)), store })
    resource.identify = async () => {
      const reached = stores.reached[index]
      if (reached === 'nothing') throw new Error('connection refused')
      return reached === 'no tables' ? undefined : reached
    }
  }
  const stage = await Stage.set({ services: { alpha: {}, beta: { ...options, adapt } } })
  await stage.pass(1_000)
  return { stage, stores }
}

/** Runs a transfer to beta, and returns `committed` or the message of its error. */
async function transfer(stage: Stage, how: 'transfer' | 'submit' = 'transfer'): Promise<string> {
  const run = stage.client[how]('alpha', 'beta', { amount: 1 })
  await stage.until(() => run.done, 500)
  if (run.result === 'committed') return run.result
  expect(run.error).toMatchObject({ reason: { code: 'resource-refused', retryable: true } })
  return String(run.error)
}

async function move(stage: Stage, kind?: 'order' | 'back'): Promise<void> {
  const send = async (more: Pick<Move, 'order' | 'back'>) => {
    const subject = under.operate(stage.group.id, ownerName('ops'))
    const answers = stage.wire.request('ops', subject, { type: 'move', participant: participantName('beta'), ...more })
    await stage.until(() => answers.length > 0)
    const [answer] = answers
    if (answer?.type !== 'moved' || answer.store === undefined) throw new Error('expected a recorded store')
    return answer.store.mark
  }
  const from = await send({})
  const order = { from, by: 'alice', because: 'a new cluster' }
  await send(kind === 'back' ? { back: { ...order, to: from } } : { order })
  await stage.pass(200)
}

test.each([
  ['another store', green, 'a different database'],
  ['a database without tables', 'no tables', "a database without Verdict's tables"],
] as const)(
  'R9: an instance whose address reaches %s refuses branches at once, until the address is back',
  async (_, reached, text) => {
    const { stage, stores } = await setUp()
    stores.reached[0] = reached
    await stage.pass(checkedMs)
    stores.reached[0] = 'nothing'
    await stage.pass(checkedMs)
    for (const how of ['transfer', 'submit'] as const)
      expect(await transfer(stage, how)).toContain(`now reaches ${text}`)
    expect([stage.beta.executed, stage.beta.serving.get('beta-1')?.isReady]).toEqual([[], false])
    stores.reached[0] = blue
    await stage.pass(checkedMs)
    expect([await transfer(stage), stage.beta.serving.get('beta-1')?.isReady]).toEqual(['committed', true])
  },
)

test('R9: an unreachable address and a failover to a physical standby do not pause an instance', async () => {
  const { stage, stores } = await setUp()
  for (const reached of ['nothing', { ...blue, place: 'standby' }] as const) {
    stores.reached[0] = reached
    await stage.pass(checkedMs)
    expect(await transfer(stage)).toBe('committed')
  }
})

test('a paused instance leaves all calls to a working one, and gives its reason once that one is gone', async () => {
  const { stage, stores } = await setUp({ instances: 2 })
  stores.reached[0] = green
  await stage.pass(checkedMs)
  for (let round = 0; round < 8; round += 1)
    expect([await transfer(stage), await transfer(stage, 'submit')]).toEqual(['committed', 'committed'])
  const names = new Set(stage.beta.executed.map((line) => line.split(' ')[0] ?? ''))
  expect(names.size).toBe(1)
  stage.beta.crash(names.has('beta-1') ? 1 : 2)
  await stage.pass(4_000)
  expect(await transfer(stage)).toContain('now reaches a different database')
})

test('R9: an instance on a store that was left finishes its branch, and runs no branch or job until the move is taken back', async () => {
  const { stage } = await setUp({ tick: () => '* * * * *' })
  const vote = stage.wire.hold('vote from alpha')
  const open = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('alpha').add({ key: 'b', amount: -1 })
      await tx.on<ServiceContract>('beta').give({ key: 'b', amount: 1, to: ['beta'] })
    }),
  )
  await stage.until(() => stage.beta.database.prepared().length === 1)
  await move(stage)
  vote.release()
  expect(await transfer(stage)).toContain('was declared as left')
  await stage.pass(120_000)
  expect([open.result, stage.beta.balance('b'), stage.beta.executed]).toEqual(['committed', 99, ['beta-1 give']])
  await move(stage, 'back')
  expect(await transfer(stage)).toBe('committed')
  await stage.until(() => stage.beta.balance('b') === 100 && stage.beta.executed.some((line) => line.includes('tick')))
})

test('R9: an instance that has missed the announcement of a move learns of it with its next check', async () => {
  const { stage } = await setUp()
  stage.wire.lose('announce')
  await move(stage)
  await stage.pass(checkedMs)
  expect(await transfer(stage)).toContain('was declared as left')
})

test('R9: an instance on the wrong store does not answer the outcome of a branch that is prepared in the right one', async () => {
  const { stage, stores } = await setUp()
  const outcome = stage.wire.hold('outcome to beta')
  const run = stage.client.transfer('alpha', 'beta')
  await stage.until(() => outcome.messages.length > 0)
  // The instance starts while the group cannot refuse it, on a database that lacks the branch.
  const reply = stage.wire.hold('recalled')
  stage.beta.crash()
  stage.beta.database.failover({ kind: 'from-last', record: 'prepare' })
  stores.startsOn = green
  stage.beta.instance().start()
  await stage.until(() => stage.beta.serving.size === 1)
  reply.release()
  await stage.pass(100)
  outcome.release()
  await stage.pass(30_000)
  expect(stage.group.record(run.id)).toMatchObject({ outcome: 'committed', settled: false, hazards: [] })
  expect(await transfer(stage)).toContain('previously used another store')
})
