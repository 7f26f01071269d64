import { connect } from '@verdict/client'
import { ownerName, participantName } from '@verdict/protocol'
import { maxPreparedPerParticipant } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { Run } from './client.ts'
import { Group } from './group.ts'
import type { Service, ServiceContract, ServiceOptions } from './service.ts'
import {
  commitHalf,
  holdStep,
  type Reading,
  readBoth,
  resolveAtBeta,
  resultOf,
  untilAlphaPins,
  withSteps,
} from './snapshot-script.ts'
import { Stage } from './stage.ts'
import { type Held, under } from './wire.ts'

// The rules are those of docs/internals/snapshots.md. Each service begins with 100, and a transfer moves 10 from alpha
// to beta.

const [before, after] = [
  [100, 100],
  [90, 110],
]

const unapplied = { code: 'snapshot-unavailable', message: expect.stringContaining('beta has not applied') }

/** Begins a snapshot, and stops it after the pin of alpha and before that of beta. */
async function betweenPins(stage: Stage): Promise<{ reading: Reading; pin: Held }> {
  const pin = holdStep(stage, 'pin')
  const reading = readBoth(stage)
  await untilAlphaPins(stage)
  return { reading, pin }
}

/** Adds 10 in a local transaction that Verdict does not know of. */
async function addOutside(stage: Stage, { database }: Service): Promise<void> {
  const connection = await database.connect('script', stage.client.process.world.clock)
  await connection.request(async (backend) => {
    backend.begin(1_000)
    await backend.add('a', 10, 0)
    await backend.commit()
  })
}

/** Adds 10 at alpha, and then 10 at beta, each in one phase. */
function addInTurn(stage: Stage): Run<unknown> {
  return new Run(stage.client.add('alpha', 10).ended.then(() => stage.client.add('beta', 10).ended))
}

test('S1: a commit that is requested between two pins is not decided until the snapshot is open', async () => {
  const stage = await Stage.set()
  const { reading, pin } = await betweenPins(stage)
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.pass(100)
  expect(stage.wire.all('vote')).toHaveLength(2)
  expect(stage.group.record(stage.wire.idOf('commit from client'))).toBeUndefined()
  pin.release()
  expect(await resultOf(stage, reading)).toMatchObject({ value: before, attempts: 1 })
  await stage.until(() => transfer.done, 50)
  expect(transfer.result).toBe('committed')
  await stage.rest()
})

test('S2: a barrier that has timed out between two pins spoils the attempt', async () => {
  const stage = await Stage.set()
  stage.group.leader.setClockRate(10) // the barrier ends long before the gates
  const { reading, pin } = await betweenPins(stage)
  await resultOf(stage, stage.client.transfer('alpha', 'beta'))
  pin.release()
  expect(await resultOf(stage, reading)).toMatchObject({ value: after, attempts: 2 })
})

test('S3: a second barrier, which a late copy of hold has raised, is not confirmed in place of the first', async () => {
  const stage = await Stage.set()
  stage.group.leader.setClockRate(10)
  const { reading, pin } = await betweenPins(stage)
  await resultOf(stage, stage.client.transfer('alpha', 'beta'))
  const lift = stage.wire.hold('lift')
  pin.release()
  await stage.pass(150) // the leader's rest
  stage.wire.again(stage.wire.first('hold'))
  await stage.until(() => stage.wire.all('held').length === 2)
  expect(stage.wire.all('held')[1]?.message).toMatchObject({ answer: { kind: 'held' } })
  lift.release()
  expect(await resultOf(stage, reading)).toMatchObject({ value: after, attempts: 2 })
})

test('S4: a deposed leader does not confirm its barrier while its successor commits', async () => {
  const stage = await Stage.set()
  const [held, pin] = [stage.wire.hold('held'), holdStep(stage, 'pin')]
  const reading = readBoth(stage)
  await stage.until(() => held.messages.length > 0)
  const stopLosing = stage.wire.lose('hold')
  const old = stage.group.isolateLeader()
  const successor = await stage.newLeader(old)
  await stage.pass(100)
  const faults = [stopLosing, stage.wire.lose(`lifted from ${successor.name}`)]
  held.release()
  await untilAlphaPins(stage)
  await resultOf(stage, stage.client.transfer('alpha', 'beta'))
  pin.release()
  await stage.pass(100)
  expect([stage.wire.has('lift'), reading.done]).toEqual([true, false])
  for (const end of faults) end()
  stage.group.heal()
  expect(await resultOf(stage, reading)).toMatchObject({ value: after })
})

test('S5: a prepared branch of a committed transaction spoils the attempt, also if an operator has resolved it', async () => {
  const stage = await Stage.set()
  await commitHalf(stage)
  await resolveAtBeta(stage)
  expect(await resultOf(stage, readBoth(stage, { budgetMs: 1_000 }))).toMatchObject(unapplied)
  expect(stage.wire.first('lifted').message).toMatchObject({ answer: { kind: 'unapplied' } })
})

test('S6: a branch that commits just before the list is read is in the snapshot', async () => {
  const commitsBeforeList: ServiceOptions = {
    adapt(resource) {
      const inDoubt = resource.inDoubt.bind(resource)
      resource.inDoubt = async (minAgeMs, limit) => {
        if (limit === maxPreparedPerParticipant + 1)
          await stage.beta.database.endByHand(participantName('beta'), stage.wire.idOf('commit from client'), 'commit')
        return await inDoubt(minAgeMs, limit)
      }
    },
  }
  const stage: Stage = await Stage.set({ services: { alpha: {}, beta: commitsBeforeList } })
  await commitHalf(stage)
  await resolveAtBeta(stage)
  expect(stage.beta.balance()).toBe(100)
  expect(await resultOf(stage, readBoth(stage))).toMatchObject({ value: after, attempts: 1 })
})

test('S7: a prepared branch whose record a restored group has lost spoils the attempt', async () => {
  const retention = { keptEpochs: 30, epochMs: 1_000 }
  const stage = await Stage.set({ retention })
  const backup = stage.group.leader.disk.snapshot()
  await commitHalf(stage)
  stage.wire.lose('sweep')
  await stage.group.loseAndRestore(retention.epochMs, backup)
  const client = await stage.anotherClient('reader')
  expect(await resultOf(stage, readBoth({ client }, { budgetMs: 1_000 }))).toMatchObject(unapplied)
  expect(stage.group.record(stage.wire.idOf('commit from client'))).toBeUndefined()
})

/** Starts a second group, and returns it with a function that begins a transfer through it. */
async function secondGroup(stage: Stage): Promise<{ group: Group; transfer: () => Run<unknown> }> {
  const group = new Group(stage.simulation, 'other', 'm')
  const process = stage.simulation.process('stranger')
  for (const each of [...group.replicas, process]) each.start()
  const connecting = connect({ world: process.world, owner: 'stranger', group: 'other' })
  await resultOf(stage, new Run(connecting))
  const verdict = await connecting
  const add = (name: string, amount: number) => verdict.call<ServiceContract>(name).add({ key: 'a', amount })
  return { group, transfer: () => new Run(verdict.submit([add('alpha', -10), add('beta', 10)])) }
}

test('S8: a commit of another group between two pins refuses the snapshot, unless that group is ignored', async () => {
  const stage = await Stage.set()
  const { group, transfer } = await secondGroup(stage)
  const { reading, pin } = await betweenPins(stage)
  await resultOf(stage, transfer())
  pin.release()
  expect(await resultOf(stage, reading)).toMatchObject({
    code: 'snapshot-refused',
    message: expect.stringMatching(`^beta has transactions of another .* ignoreGroups: \\['${group.id}'\\]`),
  })
  expect(await resultOf(stage, readBoth(stage, { ignoreGroups: [group.id] }))).toMatchObject({ value: after })
})

test('S8: a prepared branch of another group refuses the snapshot', async () => {
  const stage = await Stage.set()
  const { transfer } = await secondGroup(stage)
  stage.wire.lose('vote')
  transfer()
  await stage.until(() => stage.beta.database.prepared().length === 1)
  expect(await resultOf(stage, readBoth(stage))).toMatchObject({ code: 'snapshot-refused' })
})

test('S9: one-phase commits between two pins wait until the snapshot is open', async () => {
  const stage = await Stage.set()
  const { reading, pin } = await betweenPins(stage)
  const writes = addInTurn(stage)
  await stage.pass(100)
  pin.release()
  expect(await resultOf(stage, reading)).toMatchObject({ value: before, attempts: 1 })
  await stage.until(() => writes.done, 100)
  expect(stage.balances()).toEqual({ alpha: 110, beta: 110 })
})

test('S10: a gate that has timed out between two pins spoils the attempt', async () => {
  const hasty = withSteps((steps) => ({ ...steps, close: () => steps.close(30) }))
  const stage = await Stage.set({ services: { alpha: hasty, beta: hasty } })
  const { reading, pin } = await betweenPins(stage)
  await resultOf(stage, addInTurn(stage))
  pin.release()
  expect(await resultOf(stage, reading)).toMatchObject({ value: [110, 110], attempts: 2 })
})

test('S11: a one-phase commit before the last gate closes is seen with the write that came before it', async () => {
  const stage = await Stage.set()
  const close = holdStep(stage, 'close')
  const reading = readBoth(stage)
  await stage.until(() => close.messages.length > 0)
  await stage.pass(30)
  await resultOf(stage, new Run(addOutside(stage, stage.alpha)))
  await resultOf(stage, stage.client.add('beta', 10))
  close.release()
  expect(await resultOf(stage, reading)).toMatchObject({ value: [110, 110], attempts: 1 })
})

test('S12: a one-phase commit waits for the last pin, so a write that follows it is not seen without it', async () => {
  const stage = await Stage.set()
  const { reading, pin } = await betweenPins(stage)
  const writes = new Run(stage.client.add('alpha', 10).ended.then(() => addOutside(stage, stage.beta)))
  await stage.pass(100)
  pin.release()
  expect(await resultOf(stage, reading)).toMatchObject({ value: before, attempts: 1 })
  await stage.until(() => writes.done, 100)
  expect(stage.balances()).toEqual({ alpha: 110, beta: 110 })
})

test('a barrier holds neither aborts nor commits at other participants', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {}, delta: {} } })
  await betweenPins(stage)
  const runs = [stage.client.transfer('gamma', 'delta'), stage.client.submit('alpha', 'beta', { amount: 101 })]
  await stage.until(() => runs.every(({ done }) => done), 100)
  expect(runs.map(({ result }) => result)).toEqual(['committed', 'aborted'])
})

test.each(['crash', 'pause'] as const)('writers continue within 300 ms after a %s of the client', async (fault) => {
  const stage = await Stage.set()
  const writer = await stage.anotherClient('writer')
  await betweenPins(stage)
  stage.client.process[fault]()
  const runs = [writer.transfer('alpha', 'beta'), writer.add('alpha', 1, { key: 'b' })]
  await stage.until(() => runs.every(({ done }) => done), 300)
  expect(runs.map(({ result }) => result)).toEqual(['committed', 'committed'])
})

test('a commit that a crashed leader had held is decided by its successor, and the snapshot tries again', async () => {
  const stage = await Stage.set()
  const { reading, pin } = await betweenPins(stage)
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => stage.wire.all('vote').length === 2)
  await stage.pass(10)
  stage.group.crashLeader()
  pin.release()
  await stage.until(() => reading.done && transfer.done)
  expect(transfer.result).toBe('committed')
  expect([before, after]).toContainEqual(reading.value?.value)
  expect(reading.value?.attempts).toBeGreaterThan(1)
})

test("the leader refuses to lift another owner's barrier", async () => {
  const stage = await Stage.set()
  const { reading, pin } = await betweenPins(stage)
  const lift = { type: 'lift', id: stage.wire.idOf('hold'), prepared: [] } as const
  const answers = stage.wire.request('other', under.group(stage.group.id, ownerName('other')), lift)
  await stage.until(() => answers.length > 0)
  expect(answers).toMatchObject([{ type: 'failure' }])
  pin.release()
  expect(await resultOf(stage, reading)).toMatchObject({ attempts: 1 })
})

test('eight clients that ask at once all get a snapshot in their first attempt', async () => {
  const stage = await Stage.set()
  const clients = []
  for (let n = 0; n < 8; n += 1) clients.push(await stage.anotherClient(`reader${n}`, `owner${n % 3}`))
  const readings = clients.map((client) => readBoth({ client }))
  await stage.until(() => readings.every(({ done }) => done))
  expect(readings.map(({ value }) => value?.attempts)).toEqual(clients.map(() => 1))
})
