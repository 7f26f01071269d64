import { type GroupId, maxPassedCalls, participantName, reasonCodes } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import type { Destination } from '../src/core/job-types.ts'
import {
  advanceRelay,
  newRelayState,
  type RelayEffect,
  type RelayEvent,
  type RelayResult,
  relayWakeAtMs,
} from '../src/outbox/core/relay.ts'

const group = 'main_a' as GroupId
const mailer: Destination = { called: participantName('mailer'), group }
const stock: Destination = { called: participantName('stock'), group }

/** An instance that has polled once, and found nothing. */
class Instance {
  nowMs = 0
  readonly state = newRelayState(0, 8)

  constructor() {
    expect(this.send({ kind: 'timer' })).toEqual([{ kind: 'poll' }])
    this.send({ kind: 'polled', found: [] })
  }

  /** The participants that were probed. All reply at once, except those in `mute`. */
  readonly probed: Destination[] = []
  mute: readonly Destination[] = []

  send(event: RelayEvent): readonly RelayEffect[] {
    return advanceRelay(this.state, event, this.nowMs).flatMap((effect) => {
      if (effect.kind !== 'probe') return [effect]
      this.probed.push(effect.to)
      return this.mute.includes(effect.to) ? [] : this.send({ kind: 'replied', to: effect.to })
    })
  }

  stored(...found: Destination[]): readonly RelayEffect[] {
    return this.send({ kind: 'stored', found })
  }

  ended(to: Destination, end: RelayResult): readonly RelayEffect[] {
    return this.send({ kind: 'ended', to, end })
  }

  /** What happens when the instance wakes next. */
  wake(): readonly RelayEffect[] {
    this.nowMs = relayWakeAtMs(this.state) ?? Infinity
    return this.send({ kind: 'timer' })
  }
}

const passing = (to: Destination, given: object = {}): RelayEffect => ({
  kind: 'forward',
  to,
  limit: maxPassedCalls,
  skip: 0,
  ...given,
})
const services = (length: number): Destination[] =>
  Array.from({ length }, (_, n) => ({ called: participantName(`service-${n}`), group }))
const passed = (isMore = false): RelayResult => ({ kind: 'passed', isMore })
const refused = (retryable: boolean): RelayResult => ({
  kind: 'refused',
  reason: { code: 'any', message: 'no', retryable },
})

describe('the relay of an instance', () => {
  test('forwards jobs at once, with one transaction at a time for each participant', () => {
    const instance = new Instance()
    expect(instance.stored(mailer)).toEqual([passing(mailer)])
    expect(instance.stored(mailer, stock)).toEqual([passing(stock)])
    expect(instance.ended(mailer, passed())).toEqual([passing(mailer)])
    expect(instance.ended(mailer, passed(true))).toEqual([passing(mailer)])
    expect(instance.ended(mailer, passed())).toEqual([])
    expect(instance.probed).toEqual([mailer, stock])
  })

  test('probes a silent participant every 30 s, even if new jobs are stored for it, and delays no other participant', () => {
    const instance = new Instance()
    instance.stored(mailer)
    expect(instance.ended(mailer, { kind: 'silent' })).toMatchObject([{ kind: 'report' }])
    for (let stored = 0; stored < 100; stored += 1) expect(instance.stored(mailer)).toEqual([])
    expect(instance.stored(stock)).toEqual([passing(stock)])
    instance.ended(stock, passed())
    const probed: number[] = []
    while (instance.nowMs < 120_000) {
      for (const effect of instance.wake()) {
        if (effect.kind === 'poll') instance.send({ kind: 'polled', found: [mailer] })
        if (effect.kind !== 'forward') continue
        probed.push(instance.nowMs)
        instance.ended(mailer, { kind: 'silent' })
      }
    }
    expect(probed).toEqual([30_000, 60_000, 90_000, 120_000])
  })

  test('reports a participant that is silent every 10 minutes', () => {
    const instance = new Instance()
    instance.stored(mailer)
    const reports: RelayEffect[] = []
    for (let times = 0; times < 40; times += 1) {
      reports.push(...instance.ended(mailer, { kind: 'silent' }).filter(({ kind }) => kind === 'report'))
      instance.nowMs += 30_000
      instance.send({ kind: 'timer' })
    }
    const report = { to: mailer, reason: { code: reasonCodes.unreachable } }
    expect(reports).toMatchObject([report, report])
  })

  test('reports the first failure of any kind, a change of its cause, and the first failure after a success', () => {
    const instance = new Instance()
    instance.stored(mailer)
    const ends = [refused(true), refused(true), { kind: 'silent' }, refused(false), passed(), refused(false)] as const
    const reported = ends.map((end) => instance.ended(mailer, end).some(({ kind }) => kind === 'report'))
    expect(reported).toEqual([true, false, true, true, false, true])
  })

  test('forwards jobs at once while any number of other participants do not reply', () => {
    const instance = new Instance()
    instance.mute = services(50)
    expect(instance.stored(...instance.mute, mailer)).toEqual([passing(mailer)])
  })

  test('forwards jobs within half a second while eight transactions hang, and at once while they are retried', () => {
    const instance = new Instance()
    const hanging = services(8)
    instance.stored(...hanging)
    expect(instance.stored(mailer)).toEqual([])
    expect([instance.wake(), instance.nowMs]).toEqual([[passing(mailer)], 500])
    instance.ended(mailer, passed())
    expect(instance.wake()).toEqual([{ kind: 'poll' }])
    instance.nowMs = 10_000
    for (const to of hanging) instance.ended(to, refused(true))
    expect(instance.wake()).toHaveLength(8)
    expect(instance.stored(mailer)).toEqual([passing(mailer)])
  })

  test('never has more than sixteen transactions open, and keeps polling meanwhile', () => {
    const instance = new Instance()
    expect(instance.stored(...services(30))).toHaveLength(8)
    expect(instance.wake()).toHaveLength(8)
    expect([instance.wake(), instance.wake()]).toEqual([[], [{ kind: 'poll' }]])
  })

  test('finds the job that is refused, and forwards the others', () => {
    const instance = new Instance()
    instance.stored(mailer)
    expect(instance.ended(mailer, refused(false))).toMatchObject([{ kind: 'report' }])
    expect(instance.wake()).toContainEqual(passing(mailer, { limit: 1 }))
    instance.ended(mailer, refused(false))
    expect(instance.wake()).toContainEqual(passing(mailer, { limit: 1, skip: 1 }))
    expect(instance.ended(mailer, passed(true))).toEqual([passing(mailer, { limit: 2, skip: 1 })])
  })

  test('forwards a valid job that is behind several permanently refused ones', () => {
    const instance = new Instance()
    const waiting = ['bad', 'bad', 'bad', 'bad', 'bad', 'bad', 'good']
    const effects = [...instance.stored(mailer)]
    while (waiting.includes('good') && instance.nowMs < 60_000) {
      const effect = effects.shift()
      if (effect === undefined) effects.push(...instance.wake())
      if (effect?.kind === 'poll') effects.push(...instance.send({ kind: 'polled', found: [mailer] }))
      if (effect?.kind !== 'forward') continue
      const taken = waiting.slice(effect.skip, effect.skip + effect.limit)
      if (!taken.includes('bad')) waiting.splice(effect.skip, effect.limit)
      effects.push(...instance.ended(mailer, taken.includes('bad') ? refused(false) : passed()))
    }
    expect(waiting).not.toContain('good')
  })

  test('begins at most eight transactions at a time, and lets none wait for ever', () => {
    const instance = new Instance()
    const all = services(9)
    expect(instance.stored(...all)).toHaveLength(8)
    expect(instance.ended(all[0] as Destination, passed(true))).toEqual([passing(all[8] as Destination)])
  })

  test('forwards only jobs that need not wait while it drains', () => {
    const instance = new Instance()
    instance.stored(mailer)
    expect(instance.send({ kind: 'draining' })).toEqual([])
    expect(instance.stored(stock)).toEqual([passing(stock)])
    expect(instance.ended(mailer, { kind: 'silent' })).toMatchObject([{ kind: 'report' }])
    expect(relayWakeAtMs(instance.state)).toBeUndefined()
  })

  test('begins nothing once it stops', () => {
    const instance = new Instance()
    instance.stored(mailer)
    instance.send({ kind: 'stopped' })
    expect(instance.ended(mailer, passed(true))).toEqual([])
    expect(relayWakeAtMs(instance.state)).toBeUndefined()
  })
})
