import {
  type ParticipantName,
  participantName,
  type ReplyAddress,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import { expect, test } from 'vitest'
import { type BarrierEffect, BarrierQueue, maxQueuedPerOwner } from '../src/snapshots/core/barrier-queue.ts'

const replyTo = { subject: 'inbox', request: 1 } as unknown as ReplyAddress

function idOf(owner: string, n = 0): TransactionId {
  const letters = String(n).replace(/\d/g, (digit) => 'abcdefghij'.charAt(Number(digit)))
  return `main_aaaaaaaaaaaaa_aaaaaaa_${owner}_o${letters.padStart(20, 'a')}` as TransactionId
}

/** A queue with a clock, and participants that owe an acknowledgement. */
class Leader {
  nowMs = 0
  /** The age of the commit that each participant has not acknowledged. */
  readonly owed = new Map<string, number>()
  /** The tokens that were sent, in order. */
  readonly granted: { readonly id: TransactionId; readonly token: Token }[] = []
  releases = 0
  #tokens = 0
  readonly queue = new BarrierQueue({
    newToken: () => `token${++this.#tokens}` as Token,
    lagging: (participants, minAgeMs) => [...participants].find((name) => (this.owed.get(name) ?? -1) >= minAgeMs),
  })

  hold(id: TransactionId, name = 'alpha'): readonly BarrierEffect[] | undefined {
    const participants: ParticipantName[] = [participantName(name)]
    const effects = this.queue.hold({ type: 'hold', id, participants }, replyTo, this.nowMs)
    this.#perform(effects ?? [])
    return effects
  }

  /** Lifts the barrier with the last token that its snapshot was sent. */
  lift(id: TransactionId, token = this.granted.findLast((one) => one.id === id)?.token): number | undefined {
    const { heldMs, effects } = this.queue.lift(id, token, this.nowMs)
    this.#perform(effects)
    return heldMs
  }

  /** Lets time pass, and wakes the queue only when it has asked for that. */
  pass(ms: number): void {
    const untilMs = this.nowMs + ms
    for (let atMs = this.#wakeAtMs; atMs <= untilMs; atMs = this.#wakeAtMs) {
      this.nowMs = atMs
      this.advance()
    }
    this.nowMs = untilMs
  }

  advance(): void {
    this.#perform(this.queue.advance(this.nowMs))
  }

  /** Lifts each barrier after 10 ms, and returns the snapshots in the order of their turns. */
  serve(turns: number, onLifted: (id: TransactionId) => void = () => undefined): readonly TransactionId[] {
    return Array.from({ length: turns }, () => {
      const id = this.granted.at(-1)?.id as TransactionId
      this.pass(10)
      expect(this.lift(id)).toBe(10)
      onLifted(id)
      this.pass(40)
      return id
    })
  }

  get #wakeAtMs(): number {
    return this.queue.wakeAtMs(this.nowMs) ?? Infinity
  }

  #perform(effects: readonly BarrierEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'release') this.releases += 1
      else if (effect.answer.kind === 'held') this.granted.push({ id: effect.id, token: effect.answer.token })
    }
  }
}

const [first, second] = [idOf('anna'), idOf('ben')]

test('a barrier holds its participants from hold until lift', () => {
  const leader = new Leader()
  leader.hold(first)
  expect(leader.queue.held).toEqual(new Set(['alpha']))
  leader.pass(12)
  expect([leader.lift(first), leader.queue.held, leader.releases]).toEqual([12, undefined, 1])
})

test('eight clients that ask at once, and again after each turn, get their turns in rotation', () => {
  const leader = new Leader()
  const ids = 'abcdefgh'.split('').map((owner) => idOf(owner))
  for (const id of ids) leader.hold(id)
  const ownerOf = (id: string): string => id.split('_')[3] ?? ''
  let n = 0
  const turns = leader.serve(16, (id) => leader.hold(idOf(ownerOf(id), ++n)))
  expect(turns.map(ownerOf).join('')).toBe('abcdefghabcdefgh')
})

test("an owner with many requests cannot delay another by more than one turn, and each owner's requests stay in order", () => {
  const leader = new Leader()
  const many = [0, 1, 2, 3].map((n) => idOf('anna', n))
  for (const id of [...many, second]) leader.hold(id)
  leader.hold(idOf('anna', 1)) // a repeated request keeps its place
  expect(leader.serve(5)).toEqual([first, second, ...many.slice(1)])
})

test('the next barrier waits four times as long as the last one stood', () => {
  const leader = new Leader()
  leader.hold(first)
  expect(leader.hold(second)).toMatchObject([{ answer: { kind: 'queued' } }])
  leader.pass(50)
  leader.lift(first)
  leader.pass(199)
  expect(leader.queue.held).toBeUndefined()
  leader.pass(1)
  expect(leader.granted.map(({ id }) => id)).toEqual([first, second])
})

test('the barrier of a dead client ends after 250 ms, and is not confirmed afterwards', () => {
  const leader = new Leader()
  leader.hold(first)
  leader.pass(249)
  expect(leader.releases).toBe(0)
  leader.pass(1)
  expect([leader.releases, leader.queue.held, leader.lift(first)]).toEqual([1, undefined, undefined])
})

test('a client that stops repeating its request loses its place', () => {
  const leader = new Leader()
  for (const id of [first, second]) leader.hold(id)
  leader.pass(5_000)
  expect([leader.granted.length, leader.releases]).toEqual([1, 1])
})

test('a repeated request gets the same token, and does not extend the barrier', () => {
  const leader = new Leader()
  leader.hold(first)
  leader.pass(200)
  leader.hold(first)
  expect(leader.granted.map(({ token }) => token)).toEqual(['token1', 'token1'])
  leader.pass(50)
  expect(leader.queue.held).toBeUndefined()
})

test('a late copy of a request raises no barrier after its lift', () => {
  const leader = new Leader()
  leader.hold(first)
  leader.lift(first)
  leader.pass(2_000)
  expect([leader.hold(first), leader.queue.held]).toEqual([[], undefined])
})

test('a lift with another token ends the barrier without confirming it', () => {
  const leader = new Leader()
  leader.hold(first)
  expect([leader.lift(first, 'other' as Token), leader.releases]).toEqual([undefined, 1])
})

test('a lift withdraws a request that waits, and leaves the barrier of another snapshot', () => {
  const leader = new Leader()
  for (const id of [first, second]) leader.hold(id)
  expect([leader.lift(second), leader.releases, leader.lift(first)]).toEqual([undefined, 0, 0])
  leader.pass(500)
  expect(leader.granted).toHaveLength(1)
})

test('the token is sent only when earlier commits are acknowledged', () => {
  const leader = new Leader()
  leader.owed.set('alpha', 5)
  leader.hold(first)
  expect([leader.queue.isDraining, leader.granted]).toEqual([true, []])
  leader.owed.clear()
  leader.advance()
  expect([leader.queue.isDraining, leader.granted.length]).toEqual([false, 1])
})

test('a request whose barrier ends before the drain gets another turn', () => {
  const leader = new Leader()
  leader.owed.set('alpha', 5)
  leader.hold(first)
  leader.pass(1_000)
  leader.owed.clear()
  leader.hold(first)
  leader.pass(250)
  expect([leader.releases, leader.granted]).toEqual([1, [{ id: first, token: 'token2' }]])
})

test('a lagging participant gets no barrier, is named, and does not block snapshots of others', () => {
  const leader = new Leader()
  leader.owed.set('alpha', 250)
  expect(leader.hold(first)).toMatchObject([{ answer: { why: 'alpha has not applied a committed transaction' } }])
  expect(leader.queue.held).toBeUndefined()
  leader.hold(second, 'beta')
  expect(leader.granted.map(({ id }) => id)).toEqual([second])
})

test("an owner's waiting requests are limited, which affects neither its repeats nor other owners", () => {
  const leader = new Leader()
  for (let n = 0; n <= maxQueuedPerOwner; n += 1) expect(leader.hold(idOf('anna', n))).toBeDefined()
  expect(leader.hold(idOf('anna', 999))).toBeUndefined()
  expect([leader.hold(idOf('anna', 1))?.length, leader.hold(second)?.length]).toEqual([1, 1])
})
