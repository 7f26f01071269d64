import { type GroupId, maxPassedCalls, participantName, reasonCodes } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import type { Destination } from '../src/core/job-types.ts'
import {
  advancePassing,
  newPassingSchedule,
  type PassingEffect,
  type PassingEnd,
  type PassingEvent,
  passingWakeAtMs,
} from '../src/outbox/core/relay.ts'

const group = 'main_a' as GroupId
const mailer: Destination = { called: participantName('mailer'), group }
const stock: Destination = { called: participantName('stock'), group }

/** An instance that has looked once, and found nothing. */
class Instance {
  nowMs = 0
  readonly schedule = newPassingSchedule(0, 8)

  constructor() {
    expect(this.send({ kind: 'woke' })).toEqual([{ kind: 'look' }])
    this.send({ kind: 'looked', found: [] })
  }

  send(event: PassingEvent): readonly PassingEffect[] {
    return advancePassing(this.schedule, event, this.nowMs)
  }

  kept(...found: Destination[]): readonly PassingEffect[] {
    return this.send({ kind: 'kept', found })
  }

  ended(to: Destination, end: PassingEnd): readonly PassingEffect[] {
    return this.send({ kind: 'ended', to, end })
  }

  /** What happens when the instance wakes next. */
  wake(): readonly PassingEffect[] {
    this.nowMs = passingWakeAtMs(this.schedule) ?? Infinity
    return this.send({ kind: 'woke' })
  }
}

const passing = (to: Destination, given: object = {}): PassingEffect => ({
  ...{ kind: 'pass', to, asksFirst: true, limit: maxPassedCalls, skip: 0 },
  ...given,
})
const passed = (isMore = false): PassingEnd => ({ kind: 'passed', isMore })
const refused = (retryable: boolean): PassingEnd => ({
  kind: 'refused',
  reason: { code: 'any', message: 'no', retryable },
})

describe('an instance that keeps calls for others', () => {
  test('passes them on at once, by one transaction after another for each participant', () => {
    const instance = new Instance()
    expect(instance.kept(mailer)).toEqual([passing(mailer)])
    expect(instance.kept(mailer, stock)).toEqual([passing(stock)])
    expect(instance.ended(mailer, passed())).toEqual([passing(mailer, { asksFirst: false })])
    expect(instance.ended(mailer, passed(true))).toEqual([passing(mailer, { asksFirst: false })])
    expect(instance.ended(mailer, passed())).toEqual([])
  })

  test('asks a silent participant every 30 s, whatever is kept for it meanwhile, and delays no other', () => {
    const instance = new Instance()
    instance.kept(mailer)
    expect(instance.ended(mailer, { kind: 'silent' })).toEqual([])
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
    const reports: PassingEffect[] = []
    for (let times = 0; times < 40; times += 1) {
      reports.push(...instance.ended(mailer, { kind: 'silent' }).filter(({ kind }) => kind === 'report'))
      instance.nowMs += 30_000
      instance.send({ kind: 'woke' })
    }
    const report = { to: mailer, reason: { code: reasonCodes.unreachable } }
    expect(reports).toMatchObject([report, report])
  })

  test('finds the call that is refused, and passes the others on', () => {
    const instance = new Instance()
    instance.kept(mailer)
    expect(instance.ended(mailer, refused(false))).toMatchObject([{ kind: 'report' }])
    expect(instance.wake()).toContainEqual(passing(mailer, { limit: 1 }))
    instance.ended(mailer, refused(false))
    expect(instance.wake()).toContainEqual(passing(mailer, { limit: 1, skip: 1 }))
    expect(instance.ended(mailer, passed(true))).toEqual([passing(mailer, { asksFirst: false, limit: 2, skip: 1 })])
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
    const all = Array.from({ length: 9 }, (_, n): Destination => ({ called: participantName(`service-${n}`), group }))
    expect(instance.kept(...all)).toHaveLength(8)
    expect(instance.ended(all[0] as Destination, passed(true))).toEqual([passing(all[8] as Destination)])
  })

  test('passes on only what need not wait while it drains', () => {
    const instance = new Instance()
    instance.kept(mailer)
    expect(instance.send({ kind: 'draining' })).toEqual([])
    expect(instance.kept(stock)).toEqual([passing(stock)])
    expect(instance.ended(mailer, { kind: 'silent' })).toEqual([])
    expect(passingWakeAtMs(instance.schedule)).toBeUndefined()
  })

  test('begins nothing once it stops', () => {
    const instance = new Instance()
    instance.kept(mailer)
    instance.send({ kind: 'stopped' })
    expect(instance.ended(mailer, passed(true))).toEqual([])
    expect(passingWakeAtMs(instance.schedule)).toBeUndefined()
  })
})
