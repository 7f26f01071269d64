import {
  encodePayload,
  type Key,
  type LogOperation,
  logParticipant,
  makeKey,
  type OwnerName,
  ownerName,
  type Revision,
  type SessionOperation,
} from '@verdict/protocol'
import { beforeEach, describe, expect, test } from 'vitest'
import { claimsOf, holdersOf, sessionOf, versionOf } from '../src/core/machine/coordination/claims.ts'
import { settingAt } from '../src/core/machine/coordination/settings.ts'
import { unsettledUnder } from '../src/core/machine/records.ts'
import { Log, resolution } from './log.ts'
import { decision, id, owner, p, q, token } from './samples.ts'

let log: Log
let clockUs: number

beforeEach(() => {
  log = new Log()
  clockUs = 1_000_000
})

const stock = makeKey('lock', 'stock')
const routing = makeKey('setting', 'routing')
const value = (text: string) => encodePayload(text, 'A value')

function enter(by: OwnerName = owner): Revision {
  clockUs += 10
  const applied = log.apply({ kind: 'enter', owner: by, inbox: 'inbox', ttlMs: 10_000, clockUs })
  if (applied.kind !== 'entered' || applied.session === undefined) throw new Error('no session was made')
  return applied.session
}

function act(session: Revision, n: number, ...operations: SessionOperation[]) {
  clockUs += 10
  const applied = log.apply({ kind: 'act', session, n, deeds: operations, clockUs })
  if (applied.kind !== 'acted') throw new Error(`it was applied as ${applied.kind}`)
  return applied.acted
}

function claim(session: Revision, n: number, key: Key = stock, permits = 1): Revision {
  const acting = act(session, n, { kind: 'claim', place: key, permits })
  const claimed = acting.kind === 'done' ? acting.done[0]?.token : undefined
  if (claimed === undefined) throw new Error(`nothing was claimed: ${JSON.stringify(acting)}`)
  return claimed
}

const holders = (key: Key = stock) => holdersOf(log.space, key).map(({ token: held }) => held)

/** Commits a transaction of two payments with log operations. */
function commitUnder(number: number, logOperations: readonly LogOperation[], by = owner) {
  const decided = decision(id(number, { by }), 'committed')
  const branches = [...decided.branches, { participant: logParticipant, vote: 'read-only', token: token(p) } as const]
  clockUs += 10
  const applied = log.apply({ kind: 'decideUnder', decision: { ...decided, branches }, steps: logOperations, clockUs })
  return applied.kind === 'recorded' ? applied.record : applied
}

describe('R18: a request of a session takes effect once', () => {
  test('the last request is answered again from memory, and an earlier one not at all', () => {
    const session = enter()
    const claimed = claim(session, 1)
    expect(act(session, 1, { kind: 'claim', place: stock, permits: 1 })).toMatchObject({ done: [{ token: claimed }] })
    act(session, 2, { kind: 'release', place: stock, token: claimed })
    expect(act(session, 1, { kind: 'claim', place: stock, permits: 1 })).toEqual({ kind: 'late' })
    expect(holders()).toEqual([])
  })

  test('nothing is done for a session that has ended, nor for one that never was', () => {
    const session = enter()
    log.apply({ kind: 'end', sessions: [session], clockUs })
    for (const gone of [session, 7 as Revision])
      expect(act(gone, 1, { kind: 'claim', place: stock, permits: 1 })).toEqual({ kind: 'over' })
    expect(claimsOf(log.space, stock)).toEqual([])
  })
})

describe('R19: a key has a queue of claims', () => {
  test('the first claim holds, and tokens grow with each claim', () => {
    const [one, other] = [enter(), enter()]
    const first = claim(one, 1)
    const second = claim(other, 1)
    expect([holders(), second > first]).toEqual([[first], true])
    act(one, 2, { kind: 'release', place: stock, token: first })
    expect(holders()).toEqual([second])
  })

  test('tokens grow even if the clock of the proposer goes back or the group is recreated', () => {
    const before = claim(enter(), 1)
    clockUs = 5
    expect(claim(enter(), 1, makeKey('lock', 'other'))).toBeGreaterThan(before)
    log = new Log()
    clockUs = 2_000_000
    expect(claim(enter(), 1)).toBeGreaterThan(before)
  })

  test('as many claims hold the key as the first one permits, and a claim with another number is refused', () => {
    const sessions = [enter(), enter(), enter()]
    const tokens = sessions.map((session) => claim(session, 1, stock, 2))
    expect(holders()).toEqual(tokens.slice(0, 2))
    const other = act(enter(), 1, { kind: 'claim', place: stock, permits: 3 })
    expect(other).toMatchObject({ done: [{ refused: { code: 'other-permits' } }] })
  })

  test('all claims end with their session, including waiting ones, and keys with similar names are not affected', () => {
    const [one, other] = [enter(), enter()]
    const near = makeKey('lock', 'stock/recount')
    claim(one, 1)
    claim(one, 2, near)
    const waiting = claim(other, 1)
    const remaining = claim(other, 2, near)
    expect(log.apply({ kind: 'end', sessions: [one], clockUs })).toEqual({ kind: 'changed', keys: [stock, near] })
    expect([holders(), holders(near)]).toEqual([[waiting], [remaining]])
    expect(sessionOf(log.space, one)).toBeUndefined()
  })

  test('no session releases the claim of another, and a late release does not affect a newer claim', () => {
    const [one, other] = [enter(), enter()]
    const first = claim(one, 1)
    act(other, 1, { kind: 'release', place: stock, token: first })
    expect(holders()).toEqual([first])
    act(one, 2, { kind: 'release', place: stock, token: first })
    const again = claim(one, 3)
    act(one, 4, { kind: 'release', place: stock, token: first })
    expect(holders()).toEqual([again])
  })

  test('an operator revokes a claim, and watchers see each change', () => {
    const session = enter()
    const versions = [versionOf(log.space, stock)]
    const claimed = claim(session, 1)
    versions.push(versionOf(log.space, stock))
    act(session, 2, { kind: 'tell', place: stock, token: claimed, value: value('busy') })
    versions.push(versionOf(log.space, stock))
    const dismiss = { kind: 'dismiss', place: stock, token: claimed, resolution, clockUs } as const
    expect(log.apply(dismiss)).toEqual({ kind: 'changed', keys: [stock] })
    expect(log.apply(dismiss)).toEqual({ kind: 'changed', keys: [] })
    versions.push(versionOf(log.space, stock))
    expect(new Set(versions.slice(0, 3)).size).toBe(3)
    expect([versions[0], versions[3]]).toEqual([0, 0])
  })
})

describe('R20: a transaction under leases and settings is decided with them', () => {
  test('it commits while its lease holds, and is aborted once another claim holds the key', () => {
    const [one, other] = [enter(), enter()]
    const first = claim(one, 1)
    const second = claim(other, 1)
    const under = (held: Revision): LogOperation[] => [{ kind: 'hold', place: stock, token: held }]
    expect(commitUnder(1, under(first))).toMatchObject({ outcome: 'committed', under: [stock] })
    expect(commitUnder(2, under(second))).toMatchObject({ outcome: 'aborted', reason: { code: 'lease-lost' } })
    log.apply({ kind: 'end', sessions: [one], clockUs })
    expect(commitUnder(3, under(first))).toMatchObject({ outcome: 'aborted', reason: { code: 'lease-lost' } })
    expect(commitUnder(4, under(second))).toMatchObject({ outcome: 'committed' })
  })

  test('a lease of another owner does not count', () => {
    const stranger = ownerName('stranger')
    const held = claim(enter(), 1)
    expect(commitUnder(1, [{ kind: 'hold', place: stock, token: held }], stranger)).toMatchObject({
      outcome: 'aborted',
    })
  })

  test('all settings change with it, or none', () => {
    const put = (text: string): LogOperation => ({ kind: 'put', place: routing, value: value(text) })
    const first = commitUnder(1, [put('a')])
    const revision = settingAt(log.space, routing)?.revision
    expect(first).toMatchObject({ outcome: 'committed', revision })
    expect(commitUnder(2, [{ kind: 'expect', place: routing, revision: 0 as Revision }, put('b')])).toMatchObject({
      outcome: 'aborted',
      reason: { code: 'setting-changed', retryable: true },
    })
    expect(settingAt(log.space, routing)?.value).toEqual(value('a'))
    commitUnder(3, [{ kind: 'expect', place: routing, revision: revision ?? (0 as Revision) }, put('c')])
    expect(settingAt(log.space, routing)?.value).toEqual(value('c'))
    commitUnder(4, [{ kind: 'drop', place: routing }])
    expect(settingAt(log.space, routing)).toBeUndefined()
  })

  test('a commit of such a list without its log operations commits nothing', () => {
    const decided = decision(id(1), 'committed')
    const branches = [...decided.branches, { participant: logParticipant, vote: 'read-only', token: token(p) } as const]
    expect(log.decide({ ...decided, branches })).toMatchObject({ kind: 'malformed' })
    expect(log.apply({ kind: 'decideUnder', decision: decided, steps: [], clockUs })).toMatchObject({
      kind: 'malformed',
    })
  })

  test('in a group of an earlier format, the name of the log is an ordinary participant name', () => {
    log = new Log(2)
    const decided = decision(id(1), 'committed')
    const branches = [...decided.branches, { participant: logParticipant, vote: 'prepared', token: token(q) } as const]
    expect(log.decide({ ...decided, branches })).toMatchObject({ kind: 'recorded' })
    expect(log.decide({ ...decision(id(2), 'committed'), branches: branches.slice(-1) })).toMatchObject({
      kind: 'malformed',
    })
  })
})

test('R21: a transaction that committed under a key is listed for that key until all branches have applied it', () => {
  const held = claim(enter(), 1)
  commitUnder(1, [{ kind: 'hold', place: stock, token: held }])
  expect(unsettledUnder(log.space, stock)?.id).toBe(id(1))
  expect(unsettledUnder(log.space, makeKey('lock', 'sto'))).toBeUndefined()
  log.apply({ kind: 'settled', ids: [id(1)] })
  expect(unsettledUnder(log.space, stock)).toBeUndefined()
})

describe('limits refuse the excess without affecting others', () => {
  const refusalOf = (acted: ReturnType<typeof act>) =>
    acted.kind === 'done'
      ? acted.done.flatMap(({ refused }) => (refused === undefined ? [] : [refused.message]))
      : acted

  test('one owner has at most half of the sessions', () => {
    const [one, other, third] = ['one', 'other', 'third'].map((name) => ownerName(name)) as [
      OwnerName,
      OwnerName,
      OwnerName,
    ]
    const sessions = Array.from({ length: 5_000 }, () => enter(one))
    expect(() => enter(one)).toThrow('no session was made')
    for (let number = 0; number < 5_000; number += 1) enter(other)
    expect(() => enter(third)).toThrow('no session was made')
    log.apply({ kind: 'end', sessions: sessions.slice(0, 2), clockUs })
    enter(one)
    enter(third)
    expect(() => enter(third)).toThrow('no session was made')
  })

  test('the claims of one client are limited', () => {
    const [greedy, modest] = [enter(), enter()]
    for (let nth = 1; nth <= 1_024; nth += 1) claim(greedy, nth, makeKey('lock', `shard-${nth}`))
    const refused = act(greedy, 1_025, { kind: 'claim', place: stock, permits: 1 })
    expect(refusalOf(refused)).toEqual([expect.stringMatching(/at most 1024 claims \(fixed\): release some first/)])
    claim(modest, 1)
    act(greedy, 1_026, {
      kind: 'release',
      place: makeKey('lock', 'shard-1'),
      token: claimsOf(log.space, makeKey('lock', 'shard-1'))[0]?.token as Revision,
    })
    claim(greedy, 1_027)
  })

  test('the claims on one key are limited', () => {
    const sessions = [enter(), enter()]
    for (let nth = 0; nth < 1_024; nth += 1) claim(sessions[nth % 2] as Revision, 1 + Math.floor(nth / 2))
    const refused = act(enter(), 1, { kind: 'claim', place: stock, permits: 1 })
    expect(refusalOf(refused)).toEqual([expect.stringMatching(/stock has 1024 claims, as many as it may/)])
    claim(enter(), 1, makeKey('lock', 'other'))
  })

  test('the values of claims are limited for each key and for the group', () => {
    const largeValue = encodePayload(new Uint8Array(60 * 1024), 'A value')
    const instances = (key: Key, count: number) => {
      const session = enter()
      const operations = Array.from(
        { length: count },
        (): SessionOperation => ({ kind: 'claim', place: key, permits: 1_024, value: largeValue }),
      )
      return refusalOf(act(session, 1, ...operations))
    }
    expect(instances(makeKey('service', 'shop'), 9)).toEqual([expect.stringMatching(/524288 bytes/)])
    for (let nth = 0; nth < 33; nth += 1) expect(instances(makeKey('service', `s${nth}`), 8)).toEqual([])
    expect(instances(makeKey('service', 'one-more'), 8)).toHaveLength(8 - 1)
  })

  test('the number and the size of settings are limited', () => {
    const session = enter()
    const small = value('x')
    for (let nth = 0; nth < 1_000; nth += 1) {
      const operations = Array.from(
        { length: 100 },
        (_, at): SessionOperation => ({ kind: 'set', place: makeKey('setting', `${nth}-${at}`), value: small }),
      )
      act(session, nth + 1, ...operations)
    }
    const refused = act(
      session,
      1_001,
      { kind: 'set', place: routing, value: small },
      { kind: 'set', place: makeKey('setting', '0-0'), value: value('y') },
    )
    expect(refusalOf(refused)).toEqual([expect.stringMatching(/at most 100000 settings/)])
    expect(settingAt(log.space, makeKey('setting', '0-0'))?.value).toEqual(value('y'))
  })
})
