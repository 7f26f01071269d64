import {
  encodePayload,
  type InstanceId,
  maxIdsPerMessage,
  type ParticipantName,
  type Revision,
  type RunningInstance,
} from '@verdict/protocol'
import { type KnownService, retiredKey, type ServiceSurvey } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { changeSettings } from '../src/core/machine/coordination/settings.ts'
import { rememberStore } from '../src/core/machine/participant-stores.ts'
import { LeaderHarness, on, settled } from './leader-harness.ts'
import { group, instance, p, q, token } from './samples.ts'

const report = { type: 'instanceReport', instance: instance(p), version: '0.3.0', prepared: 2 } as const

test('reports of instances are requested while an operator looks, every 5 s at most', async () => {
  const harness = LeaderHarness.leading()
  const { instanceReports } = harness.leader
  const reportRequests = (): readonly string[] =>
    harness
      .take('announce')
      .filter(({ message }) => message.report)
      .map(({ subject }) => subject)
  await harness.clock.pass(60_000)
  expect(reportRequests()).toEqual([])
  instanceReports.look()
  instanceReports.look()
  expect(reportRequests()).toEqual([on.news(group)])
  await harness.clock.pass(5_000)
  instanceReports.look()
  expect(reportRequests()).toHaveLength(1)
})

test('a command that waits gets new reports after a second, but not before the last request is answered', async () => {
  const harness = LeaderHarness.leading()
  const { instanceReports } = harness.leader
  const ageAfter = async (ms: number, isAwaited: boolean): Promise<number> => {
    await harness.clock.pass(ms)
    return instanceReports.look(isAwaited).survey.ageMs
  }
  instanceReports.look()
  harness.sendAs(p, report)
  expect([await ageAfter(500, true), await ageAfter(500, false), await ageAfter(0, true)]).toEqual([500, 1_000, 0])
  // The instance hangs from here on.
  expect([await ageAfter(2_400, true), await ageAfter(100, true), await ageAfter(300, true)]).toEqual([2_400, 2_500, 0])
})

test('a report is shown until the instance has been silent for long, and only its last one', async () => {
  const harness = LeaderHarness.leading()
  const { instanceReports } = harness.leader
  harness.sendAs(p, report)
  expect(instanceReports.look().instances).toEqual([]) // no report was requested
  harness.sendAs(p, { ...report, prepared: 1 })
  harness.sendAs(p, report)
  harness.sendAs(q, report)
  const { type: _, ...facts } = report
  expect(instanceReports.look().instances).toEqual([p, q].map((participant) => ({ participant, ageMs: 0, ...facts })))
  await harness.clock.pass(15_000)
  expect(instanceReports.look().instances).toEqual([])
})

test('the leader keeps as many reports as a message takes', () => {
  const harness = LeaderHarness.leading()
  const { instanceReports } = harness.leader
  instanceReports.look()
  const names = Array.from({ length: maxIdsPerMessage + 1 }, (_, position) => `p${1_000 + position}` as ParticipantName)
  for (const name of names) harness.sendAs(name, report)
  expect(instanceReports.look().instances.map(({ participant }: RunningInstance) => participant)).toEqual(
    names.slice(0, -1),
  )
})

test('a list that is cut has an instance of every service', () => {
  const harness = LeaderHarness.leading()
  harness.leader.instanceReports.look()
  for (let number = 0; number < 2 * maxIdsPerMessage; number += 1)
    harness.sendAs(p, { ...report, instance: instance(p, number) })
  harness.sendAs(q, report)
  const { instances, survey } = harness.leader.instanceReports.look()
  expect(instances.slice(0, 2).map(({ participant }) => participant)).toEqual([p, q])
  expect(instances).toHaveLength(maxIdsPerMessage)
  expect(survey.services.map(({ reporting }) => reporting)).toEqual([256, 1])
})

test.each([
  [2, 150],
  [maxIdsPerMessage, 1_000],
])('256 instances of %i services list %i schedules, and leave room in the status', (services, listed) => {
  const harness = LeaderHarness.leading()
  harness.leader.instanceReports.look()
  for (let number = 0; number < maxIdsPerMessage; number += 1) {
    const schedules = Array.from({ length: 50 }, (_, at) => ({
      operation: `sendMonthlyInvoices${at}`,
      text: '0 3 * * * America/New_York',
      nextAtMs: 1_800_000_000_000 + number,
      ...(number === 7 && { problem: 'paused' }),
    }))
    harness.sendAs(`p${number % services}` as ParticipantName, { ...report, instance: instance(p, number), schedules })
  }
  const { instances } = harness.leader.instanceReports.look()
  expect(instances).toHaveLength(maxIdsPerMessage)
  expect(instances.flatMap(({ schedules = [] }) => schedules)).toHaveLength(listed)
  expect(JSON.stringify(instances).length).toBeLessThan(150_000)
})

/** A leader that has recorded the store of one service. The test starts, stops and freezes the instances. */
class Service {
  readonly harness: LeaderHarness
  readonly #connected = new Map<InstanceId, 'running' | 'frozen'>()

  /** @param earlier the replica of the previous leader */
  constructor(earlier?: LeaderHarness['replica']) {
    const store = { mark: token(p), text: 'a database' }
    this.harness = LeaderHarness.leading({}, ({ replica }) => rememberStore(replica.space, p, store), earlier)
  }

  start(number: number): void {
    this.#connected.set(instance(p, number), 'running')
    this.harness.leader.instanceReports.noteContact(p, instance(p, number))
  }

  freeze(number: number): void {
    this.#connected.set(instance(p, number), 'frozen')
  }

  stop(number: number): void {
    this.#connected.delete(instance(p, number))
  }

  async stopAsPlanned(number: number): Promise<void> {
    this.stop(number)
    this.harness.sendAs(p, { ...report, instance: instance(p, number), prepared: 0, hasStopped: true })
    this.#answer()
    await this.harness.clock.pass(1)
  }

  /** Looks until the survey is answered, as the command line does. */
  async check(afterMs = 0): Promise<Partial<KnownService> & { readonly waitedMs: number }> {
    await this.harness.clock.pass(afterMs)
    for (let waitedMs = 0; ; waitedMs += 500) {
      this.#look()
      this.#answer()
      const { isAnswered, services } = this.#look()
      if (isAnswered) return { ...services[0], waitedMs }
      await this.harness.clock.pass(500)
    }
  }

  #look(): ServiceSurvey {
    return this.harness.leader.instanceReports.look().survey
  }

  /** Answers as NATS and the instances would. */
  #answer(): void {
    const subjects = [...this.#connected.keys()].flatMap((id) => [
      on.control(group, p),
      on.controlInstance(group, p, id),
    ])
    for (const { subject, message, options } of this.harness.take('announce')) {
      if (!subjects.includes(subject)) options?.onNoResponders?.()
      for (const [id, state] of message.report ? this.#connected : [])
        if (state === 'running') this.harness.sendAs(p, { ...report, instance: id })
    }
  }
}

describe('the survey of services', () => {
  const running = { participant: p, reporting: 1, silent: 0, isConnected: true, isRetired: false }
  const stopped = { reporting: 0, silent: 0, isConnected: false }

  test('lists a service with a recorded store that the leader has never heard', async () => {
    expect(await new Service().check()).toEqual({ ...running, ...stopped, waitedMs: 0 })
  })

  test('shows a stopped service without waiting for it, with the time since its last message', async () => {
    const service = new Service()
    service.start(1)
    expect(await service.check()).toMatchObject({ ...running, waitedMs: 0 })
    service.stop(1)
    expect(await service.check(5_000)).toMatchObject({ ...stopped, heardMs: 5_000, waitedMs: 0 })
    expect(await service.check(4_999)).toMatchObject(stopped)
  })

  test('shows a planned stop at once, but not after the next instance has crashed', async () => {
    const service = new Service()
    service.start(1)
    await service.check()
    await service.stopAsPlanned(1)
    expect(await service.check()).toMatchObject({ ...stopped, hasStopped: true, waitedMs: 0 })
    service.start(2)
    service.stop(2)
    expect(await service.check(5_000)).not.toHaveProperty('hasStopped')
  })

  test.each([
    ['an earlier instance that has crashed', 2, 'before', true],
    ['an earlier instance that crashes later', 2, 'after', undefined],
    ['a later instance that has crashed', 1, 'before', undefined],
  ])('counts a planned stop only for the last instance: beside %s', async (_, planned, crash, hasStopped) => {
    const service = new Service()
    service.start(1)
    await service.harness.clock.pass(1_000)
    service.start(2)
    if (crash === 'before') service.stop(3 - planned)
    await service.stopAsPlanned(planned)
    service.stop(3 - planned)
    expect((await service.check()).hasStopped).toBe(hasStopped)
  })

  test('shows a planned stop after a change of leader, until an instance has started', async () => {
    const first = new Service()
    first.start(1)
    await first.stopAsPlanned(1)
    await settled()
    const second = new Service(first.harness.replica)
    expect(await second.check()).toMatchObject({ ...stopped, hasStopped: true })
    second.start(2)
    await settled()
    expect(await new Service(first.harness.replica).check()).not.toHaveProperty('hasStopped')
  })

  test('does not count the previous instance of a restarted service', async () => {
    const service = new Service()
    service.start(1)
    await service.check()
    service.stop(1)
    service.start(2)
    expect(await service.check(5_000)).toMatchObject({ ...running, waitedMs: 0 })
  })

  test.each([0, 3_000])('asks an instance that starts %d ms after the last request', async (afterMs) => {
    const service = new Service()
    await service.check()
    await service.harness.clock.pass(afterMs)
    service.start(1)
    expect(await service.check()).toMatchObject({ ...running, waitedMs: Math.max(0, 1_000 - afterMs) })
  })

  test('shows a frozen instance as silent, until it answers again', async () => {
    const service = new Service()
    service.start(1)
    await service.check()
    service.freeze(1)
    expect(await service.check(5_000)).toMatchObject({ reporting: 0, silent: 1, isConnected: true, waitedMs: 2_500 })
    service.start(1)
    expect(await service.check(5_000)).toMatchObject(running)
  })

  test('shows one frozen instance among several, and forgets it after 10 minutes', async () => {
    const service = new Service()
    for (const number of [1, 2]) service.start(number)
    service.freeze(2)
    const silent: unknown[] = []
    for (let round = 0; round < 62; round += 1) silent.push((await service.check(7_500)).silent)
    expect(silent.indexOf(0)).toBe(60)
    expect(await service.check()).toMatchObject(running)
  })

  test('does not count the time without requests against an instance', async () => {
    const service = new Service()
    service.start(1)
    service.freeze(1)
    await service.check()
    expect(await service.check(3_600_000)).toMatchObject({
      silent: 1,
      silentNames: [expect.any(String)],
      waitedMs: 2_500,
    })
    await service.harness.clock.pass(3_600_000)
    const { survey } = service.harness.leader.instanceReports.look()
    expect(survey).toMatchObject({ isAnswered: false, services: [{ silent: 0 }] })
  })

  test('shows whether a service is retired', async () => {
    const service = new Service()
    for (const value of [encodePayload(true, 'The mark'), undefined]) {
      changeSettings(service.harness.replica.space, [{ key: retiredKey(p), value }], 1 as Revision)
      expect(await service.check()).toMatchObject({ isRetired: value !== undefined })
    }
  })
})
