import { connect } from '@verdict/client'
import { defaultSettings } from '@verdict/coordinator'
import { type Epoch, makeId, namespace, ownerName, parseId, participantName } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { GroupClient } from '../../../packages/admin/src/requests/group-client.ts'
import type { GroupStatus } from '../../../packages/cli/src/commands/status.ts'
import { newerInquiry } from '../../../packages/cli/test/replica/newer-branch.ts'
import { runCommand } from '../run-command.ts'
import { Run } from './client.ts'
import { Group } from './group.ts'
import type { ServiceContract } from './service.ts'
import { Stage } from './stage.ts'
import { under } from './wire.ts'

const retention = { keptEpochs: 60, epochMs: 5_000 }

/** Commits a transfer whose outcome only alpha receives. Returns the function that lets outcomes reach beta again. */
async function commitHalf(stage: Stage): Promise<() => void> {
  const endFault = stage.wire.lose('outcome to beta')
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done && stage.balances()['alpha'] === 90)
  expect([transfer.result, stage.beta.database.prepared().length]).toEqual(['committed', 1])
  return endFault
}

/** Waits until the client's new ids are from a later epoch. */
async function passEpochs(stage: Stage, count: number): Promise<void> {
  const until = stage.group.status().epoch + count
  await stage.until(() => parseId(stage.client.verdict.newId()).epoch >= until)
}

test('R15: a lone replica on an old copy of its store stops, and does not abort half of a committed transaction', async () => {
  const stage = await Stage.set({ size: 1, retention })
  const replica = stage.group.leader
  const copy = replica.disk.snapshot()
  await passEpochs(stage, 4)
  const endFault = await commitHalf(stage)
  replica.crash()
  stage.beta.restart() // it forgets the list of branches, with which a leader could collect the votes again
  const current = replica.disk.snapshot()
  replica.disk.restore(copy)
  endFault()
  replica.start()
  await stage.pass(90_000)
  expect([stage.beta.database.prepared().length, stage.balances()]).toEqual([1, { alpha: 90, beta: 100 }])
  expect(stage.group.failures.get('n1')?.message).toBe('outdated by beta')

  replica.crash()
  replica.disk.restore(current)
  replica.start()
  await stage.until(() => stage.beta.database.prepared().length === 0)
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

/** Starts the only replica on a copy of its store from the same epoch, after a commit that only alpha has received. */
async function startOnYoungCopy(meanwhile: (stage: Stage) => void): Promise<{ stage: Stage; putBack: () => void }> {
  const stage = await Stage.set({ size: 1 })
  const replica = stage.group.leader
  await stage.pass(1_000)
  const [copy, epoch] = [replica.disk.snapshot(), stage.group.status().epoch]
  const endFault = await commitHalf(stage)
  expect(stage.group.status().epoch).toBe(epoch) // so the check by epoch finds nothing
  replica.crash()
  stage.beta.restart()
  meanwhile(stage)
  const current = replica.disk.snapshot()
  replica.disk.restore(copy)
  endFault()
  replica.start()
  await stage.pass(90_000)
  const putBack = (): void => {
    replica.crash()
    replica.disk.restore(current)
    replica.start()
  }
  return { stage, putBack }
}

test.each([
  ['stops if a service remembers the commit', () => undefined, ['outdated by alpha']],
  ['keeps the branch prepared if only a journal has the commit', (stage: Stage) => stage.alpha.restart(), []],
])('R15: a lone replica on a young copy of its store %s', async (_, meanwhile, failures) => {
  const { stage, putBack } = await startOnYoungCopy(meanwhile)
  expect([stage.beta.database.prepared().length, stage.balances()]).toEqual([1, { alpha: 90, beta: 100 }])
  expect([...stage.group.failures.values()].map(({ message }) => message)).toEqual(failures)
  putBack()
  await stage.until(() => stage.beta.database.prepared().length === 0)
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R15: a lone replica keeps the branch prepared while the service with the commit is down again', async () => {
  const { stage } = await startOnYoungCopy(({ alpha }) => alpha.restart())
  stage.alpha.crash()
  await stage.pass(90_000)
  expect(stage.beta.database.prepared()).toHaveLength(1)
})

/** Prepares both branches of a transfer, and then ends the client, the only replica and all memory of the list. */
async function loseUndecided() {
  const stage = await Stage.set({ size: 1 })
  const endLoss = stage.wire.lose('vote')
  stage.client.transfer('alpha', 'beta', { budgetMs: 60_000 })
  await stage.until(() => stage.wire.has('vote from alpha') && stage.wire.has('vote from beta'))
  const replica = stage.group.leader
  stage.client.process.crash()
  replica.crash()
  for (const service of [stage.alpha, stage.beta]) service.restart()
  endLoss()
  return { stage, replica, id: stage.wire.idOf('commit from client') }
}

test('R15: a branch that an operator has committed does not stop a lone replica, and the other one waits', async () => {
  const { stage, replica, id } = await loseUndecided()
  const commitByHand = (name: string) => stage.service(name).database.endByHand(participantName(name), id, 'commit')
  const first = commitByHand('alpha')
  await stage.pass(10_000)
  expect(await first).toBe(true)
  replica.start()
  await stage.pass(90_000)
  expect([[...stage.group.failures], stage.beta.database.prepared().length]).toEqual([[], 1])
  const second = commitByHand('beta')
  const later = (await stage.anotherClient('later')).transfer('alpha', 'beta')
  await stage.until(() => later.done)
  await stage.pass(1_000)
  expect([await second, later.result, stage.balances()]).toEqual([true, 'committed', { alpha: 80, beta: 120 }])
})

test('R15: a lone replica aborts an undecided transaction in the usual time, although a journal does not answer', async () => {
  const { stage, replica, id } = await loseUndecided()
  stage.alpha.crash()
  replica.start()
  await stage.until(() => stage.wire.has('inquiryAnswer to beta'))
  await stage.until(() => stage.group.record(id) !== undefined, defaultSettings.takeUpBudgetMs + 500)
  expect(stage.group.record(id)).toMatchObject({ outcome: 'aborted' })
})

test.each(['crash', 'powerCut', 'restore'] as const)(
  'R15: a %s does not make a lone replica take its store for a copy',
  async (fault) => {
    const stage = await Stage.set({ size: 1, retention })
    const copy = stage.group.leader.disk.snapshot()
    await passEpochs(stage, 2)
    await commitHalf(stage)
    if (fault === 'restore') await stage.group.loseAndRestore(retention.epochMs, copy)
    else stage.group.leader[fault]()
    for (const replica of stage.group.replicas) if (!replica.running) replica.start()
    await stage.until(() => stage.wire.has('inquiryAnswer to beta'))
    await stage.pass(1_000)
    expect([...stage.group.failures]).toEqual([])
  },
)

test('R15: a client cannot stop a lone replica with an id from a later epoch', async () => {
  const stage = await Stage.set({ size: 1 })
  const id = makeId({ ...parseId(stage.client.verdict.newId()), epoch: 1000 as Epoch }, new Uint8Array(32))
  const runs = [stage.client.transfer('alpha', 'beta', { id }), stage.client.submit('alpha', 'beta', { id, key: 'b' })]
  await stage.until(() => runs.every(({ done }) => done))
  await stage.pass(20_000)
  expect([[...stage.group.failures], stage.leftovers()]).toEqual([[], []])
})

test('R15: a participant cannot stop a group of three with a branch from a later epoch', async () => {
  const stage = await Stage.set()
  stage.wire.publish(under.vote(stage.group.id, participantName('beta')), newerInquiry(stage.group.id))
  await stage.until(() => stage.wire.has('inquiryAnswer') || stage.group.failures.size > 0)
  expect([...stage.group.failures]).toEqual([])
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done)
  expect(transfer.result).toBe('committed')
})

/** Returns a function that runs `verdict status`, and returns its findings about the branches of other groups. */
function orphanFindings(stage: Stage): () => Promise<readonly string[]> {
  const machine = stage.simulation.process('operator')
  machine.start()
  const client = new GroupClient(machine.world, namespace(), ownerName('admin'), 3_000)
  return async () => {
    const result = runCommand(client, machine.world, 'status', '--json')
    const run = new Run(result)
    await stage.until(() => run.done)
    const { findings } = JSON.parse((await result).out) as GroupStatus
    return findings
      .filter(({ finding }) => finding.includes('another group'))
      .map(({ level, finding }) => `${level}: ${finding}`)
  }
}

async function startGroup(stage: Stage, name: string): Promise<Group> {
  const group = new Group(stage.simulation, name, 'm', { size: 1 })
  for (const replica of group.replicas) replica.start()
  await stage.until(() => group.findLeader() !== undefined)
  await stage.pass(2_000)
  return group
}

const heldFor = ({ id }: Group): string =>
  `act: The beta service holds 1 prepared transaction of another group, ${id}, which does not answer.`

test('R15: status shows the prepared branches of a group that a new one has replaced', async () => {
  const stage = await Stage.set({ size: 1 })
  const findings = orphanFindings(stage)
  await commitHalf(stage)
  expect(await findings()).toEqual([])
  stage.group.crashLeader()
  await startGroup(stage, 'main')
  expect(await findings()).toEqual([heldFor(stage.group)])
})

test('R15: status shows the prepared branches of a second group only when that group has stopped answering', async () => {
  const stage = await Stage.set({ size: 1 })
  const findings = orphanFindings(stage)
  const other = await startGroup(stage, 'other')
  stage.wire.lose('prepare to alpha')
  const caller = stage.simulation.process('caller', async (world) => {
    const verdict = await connect({ world, owner: 'teller', group: 'other' })
    const transfer = verdict.transaction(
      async (tx) => {
        for (const name of ['alpha', 'beta']) await tx.on<ServiceContract>(name).add({ key: 'a', amount: 1 })
      },
      { budgetMs: 300_000 },
    )
    await transfer.catch(() => undefined)
  })
  caller.start()
  await stage.until(() => stage.beta.database.prepared().length === 1)
  await stage.pass(70_000)
  expect([stage.beta.database.prepared().length, await findings()]).toEqual([1, []])
  other.crashLeader()
  await stage.pass(70_000)
  expect(await findings()).toEqual([heldFor(other)])
})
