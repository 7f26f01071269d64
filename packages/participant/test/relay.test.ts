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

/** An instance that has looked once, and found nothing. */
class Instance {
  nowMs = 0
  readonly state = newRelayState(0, 8)

  constructor() {
    expect(this.send({ kind: 'woke' })).toEqual([{ kind: 'look' }])
    this.send({ kind: 'looked', found: [] })
  }

  /** The participants that were asked whether they accept calls. All reply at once, except those in `mute`. */
  readonly asked: Destination[] = []
  mute: readonly Destination[] = []

  send(event: RelayEvent): readonly RelayEffect[] {
    return advanceRelay(this.state, event, this.nowMs).flatMap((effect) => {
      if (effect.kind !== 'ask') return [effect]
      this.asked.push(effect.to)
      return this.mute.includes(effect.to) ? [] : this.send({ kind: 'replied', to: effect.to })
    })
  }

  kept(...found: Destination[]): readonly RelayEffect[] {
    return this.send({ kind: 'kept', found })
  }

  ended(to: Destination, end: RelayResult): readonly RelayEffect[] {
    return this.send({ kind: 'ended', to, end })
  }

  /** What happens when the instance wakes next. */
  wake(): readonly RelayEffect[] {
    this.nowMs = relayWakeAtMs(this.state) ?? Infinity
    return this.send({ kind: 'woke' })
  }
}

const passing = (to: Destination, given: object = {}): RelayEffect => ({
  ...{ kind: 'pass', to, limit: maxPassedCalls, skip: 0 },
  ...given,
})
const services = (length: number): Destination[] =>
  Array.from({ length }, (_, n) => ({ called: participantName(`service-${n}`), group }))
const passed = (isMore = false): RelayResult => ({ kind: 'passed', isMore })
const refused = (retryable: boolean): RelayResult => ({
  kind: 'refused',
  reason: { code: 'any', message: 'no', retryable },
})

describe('an instance that keeps calls for others', () => {
  test('passes them on at once, by one transaction after another for each participant', () => {
    const instance = new Instance()
    expect(instance.kept(mailer)).toEqual([passing(mailer)])
    expect(instance.kept(mailer, stock)).toEqual([passing(stock)])
    expect(instance.ended(mailer, passed())).toEqual([passing(mailer)])
    expect(instance.ended(mailer, passed(true))).toEqual([passing(mailer)])
    expect(instance.ended(mailer, passed())).toEqual([])
    expect(instance.asked).toEqual([mailer, stock])
  })

  test('asks a silent participant every 30 s, whatever is kept for it meanwhile, and delays no other', () => {
    const instance = new Instance()
    instance.kept(mailer)
    expect(instance.ended(mailer, { kind: 'silent' })).toMatchObject([{ kind: 'report' }])
    for (let kept = 0; kept < 100; kept += 1) expect(instance.kept(mailer)).toEqual([])
    expect(instance.kept(stock)).toEqual([passing(stock)])
    instance.ended(stock, passed())
    const asked: number[] = []
    while (instance.nowMs < 120_000) {
      for (const effect of instance.wake()) {
        if (effect.kind === 'look') instance.send({ kind: 'looked', found: [mailer] })
        if (effect.kind !== 'pass') continue
        asked.push(instance.nowMs)
        instance.ended(mailer, { kind: 'silent' })
      }
    }
    expect(asked).toEqual([30_000, 60_000, 90_000, 120_000])
  })

  test('reports a participant that is silent every 10 minutes', () => {
    const instance = new Instance()
    instance.kept(mailer)
    const reports: RelayEffect[] = []
    for (let times = 0; times < 40; times += 1) {
      reports.push(...instance.ended(mailer, { kind: 'silent' }).filter(({ kind }) => kind === 'report'))
      instance.nowMs += 30_000
      instance.send({ kind: 'woke' })
    }
    const report = { to: mailer, reason: { code: reasonCodes.unreachable } }
    expect(reports).toMatchObject([report, report])
  })

  test('reports the first failure of any kind, a change of its cause, and the first failure after a success', () => {
    const instance = new Instance()
    instance.kept(mailer)
    const ends = [refused(true), refused(true), { kind: 'silent' }, refused(false), passed(), refused(false)] as const
    const reported = ends.map((end) => instance.ended(mailer, end).some(({ kind }) => kind === 'report'))
    expect(reported).toEqual([true, false, true, true, false, true])
  })

  test('passes calls on at once while any number of other participants do not reply', () => {
    const instance = new Instance()
    instance.mute = services(50)
    expect(instance.kept(...instance.mute, mailer)).toEqual([passing(mailer)])
  })

  test('passes calls on within half a second while eight transactions hang, and at once while they are retried', () => {
    const instance = new Instance()
    const hanging = services(8)
    instance.kept(...hanging)
    expect(instance.kept(mailer)).toEqual([])
    expect([instance.wake(), instance.nowMs]).toEqual([[passing(mailer)], 500])
    instance.ended(mailer, passed())
    expect(instance.wake()).toEqual([{ kind: 'look' }])
    instance.nowMs = 10_000
    for (const to of hanging) instance.ended(to, refused(true))
    expect(instance.wake()).toHaveLength(8)
    expect(instance.kept(mailer)).toEqual([passing(mailer)])
  })

  test('never has more than sixteen transactions open, and keeps polling meanwhile', () => {
    const instance = new Instance()
    expect(instance.kept(...services(30))).toHaveLength(8)
    expect(instance.wake()).toHaveLength(8)
    expect([instance.wake(), instance.wake()]).toEqual([[], [{ kind: 'look' }]])
  })

  test('finds the call that is refused, and passes the others on', () => {
    const instance = new Instance()
    instance.kept(mailer)
    expect(instance.ended(mailer, refused(false))).toMatchObject([{ kind: 'report' }])
    expect(instance.wake()).toContainEqual(passing(mailer, { limit: 1 }))
    instance.ended(mailer, refused(false))
    expect(instance.wake()).toContainEqual(passing(mailer, { limit: 1, skip: 1 }))
    expect(instance.ended(mailer, passed(true))).toEqual([passing(mailer, { limit: 2, skip: 1 })])
  })

  test('passes a good call on behind several that are refused for good', () => {
    const instance = new Instance()
    const waiting = ['bad', 'bad', 'bad', 'bad', 'bad', 'bad', 'good']
    const effects = [...instance.kept(mailer)]
    while (waiting.includes('good') && instance.nowMs < 60_000) {
      const effect = effects.shift()
      if (effect === undefined) effects.push(...instance.wake())
      if (effect?.kind === 'look') effects.push(...instance.send({ kind: 'looked', found: [mailer] }))
      if (effect?.kind !== 'pass') continue
      const taken = waiting.slice(effect.skip, effect.skip + effect.limit)
      if (!taken.includes('bad')) waiting.splice(effect.skip, effect.limit)
      effects.push(...instance.ended(mailer, taken.includes('bad') ? refused(false) : passed()))
    }
    expect(waiting).not.toContain('good')
  })

  test('begins at most eight transactions at a time, and lets none wait for ever', () => {
    const instance = new Instance()
    const all = services(9)
    expect(instance.kept(...all)).toHaveLength(8)
    expect(instance.ended(all[0] as Destination, passed(true))).toEqual([passing(all[8] as Destination)])
  })

  test('passes on only what need not wait while it drains', () => {
    const instance = new Instance()
    instance.kept(mailer)
    expect(instance.send({ kind: 'draining' })).toEqual([])
    expect(instance.kept(stock)).toEqual([passing(stock)])
    expect(instance.ended(mailer, { kind: 'silent' })).toMatchObject([{ kind: 'report' }])
    expect(relayWakeAtMs(instance.state)).toBeUndefined()
  })

  test('begins nothing once it stops', () => {
    const instance = new Instance()
    instance.kept(mailer)
    instance.send({ kind: 'stopped' })
    expect(instance.ended(mailer, passed(true))).toEqual([])
    expect(relayWakeAtMs(instance.state)).toBeUndefined()
  })
})
