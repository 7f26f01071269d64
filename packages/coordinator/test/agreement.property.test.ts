import type { Message, Outcome, TransactionId } from '@verdict/protocol'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { recordOf } from '../src/core/machine/records.ts'
import { LeaderHarness, ScriptedReplica, settled } from './leader-harness.ts'
import { calledList, id, instance, p, prepared, q, readOnly, refused, s, sealed, token } from './samples.ts'

const ids = [id(1), id(2, { mark: 'kept' })]
const lists = [calledList(p, q), calledList(p, s)]
const reason = { code: 'client-aborted', message: '', retryable: true }

const someone = fc.constantFrom(p, q, s)
const subject = fc
  .tuple(fc.constantFrom(...ids), fc.constantFrom(...lists))
  .map(([of, list]) => ({ id: of, ...sealed(of, list) }))

/** The messages that a leader may receive, and what may happen to it. */
const step = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('commit' as const),
      about: subject,
      wait: fc.constantFrom('decided' as const, 'applied' as const),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('allPrepared' as const), about: subject }) },
  fc.record({ kind: fc.constant('abort' as const), about: subject }),
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constant('vote' as const),
      from: someone,
      about: subject,
      cast: fc.integer({ min: 0, max: 9 }),
    }),
  },
  fc.record({ kind: fc.constant('inquire' as const), from: someone, about: subject, hasList: fc.boolean() }),
  fc.record({
    kind: fc.constant('ack' as const),
    from: someone,
    about: subject,
    applied: fc.constantFrom('committed' as const, 'aborted' as const),
  }),
  fc.record({ kind: fc.constant('hazard' as const), from: someone, about: subject }),
  fc.record({ kind: fc.constant('look' as const) }),
  fc.record({ kind: fc.constant('pass' as const), ms: fc.constantFrom(0, 150, 600, 6_000) }),
  fc.record({ kind: fc.constantFrom('hold' as const, 'release' as const, 'overload' as const) }),
)
type Step = typeof step extends fc.Arbitrary<infer S> ? S : never

async function play(harness: LeaderHarness, event: Step): Promise<void> {
  switch (event.kind) {
    case 'commit':
      return void harness.request({ type: 'commit', ...sealedFields(event.about), leftMs: 5_000, wait: event.wait })
    case 'abort':
      return void harness.request({ type: 'abort', ...sealedFields(event.about), reason })
    case 'vote': {
      const { from, about, cast } = event
      const vote = cast === 0 ? refused(from) : cast === 1 ? readOnly(from) : prepared(from)
      return harness.sendAs(from, { type: 'vote', id: about.id, digest: about.digest, vote })
    }
    case 'allPrepared': {
      const { id: of, digest, list } = event.about
      for (const { participant } of list)
        harness.sendAs(participant, { type: 'vote', id: of, digest, vote: prepared(participant) })
      return
    }
    case 'inquire': {
      const { from, about, hasList } = event
      const held = { id: about.id, digest: about.digest, token: token(from), ...(hasList ? { list: about.list } : {}) }
      return harness.sendAs(from, { type: 'inquiry', instance: instance(from), branches: [held] })
    }
    case 'ack':
      return harness.sendAs(event.from, {
        type: 'ack',
        ...idAndDigest(event),
        instance: instance(event.from),
        applied: event.applied,
      })
    case 'hazard':
      return harness.sendAs(event.from, { type: 'hazard', ...idAndDigest(event), kind: 'effects-lost', note: '' })
    case 'look':
      return void harness.look(ids)
    case 'pass':
      return harness.clock.pass(event.ms)
    case 'hold':
      harness.replica.held = true
      return
    case 'release':
      harness.replica.held = false
      harness.replica.refusal = undefined
      return harness.replica.release()
    case 'overload':
      harness.replica.refusal = new Error('The log is overloaded.')
  }
}

const sealedFields = ({ id: of, list, digest }: { id: TransactionId } & ReturnType<typeof sealed>) => ({
  id: of,
  list,
  digest,
})
const idAndDigest = ({ about }: { about: { id: TransactionId } & ReturnType<typeof sealed> }) => ({
  id: about.id,
  digest: about.digest,
})

/** Every outcome that a message reports, with its list. */
function outcomesIn(message: Message): { id: TransactionId; digest: string; outcome: Outcome }[] {
  switch (message.type) {
    case 'outcome':
      return [message]
    case 'decided': {
      const { kind } = message.answer
      if (kind === 'conflict')
        return [{ id: message.id, digest: message.answer.recorded, outcome: message.answer.outcome }]
      return kind === 'committed' || kind === 'aborted' ? [{ ...message, outcome: kind }] : []
    }
    case 'looked':
      return message.found.flatMap((found) => (found.kind === 'recorded' ? [found] : []))
    case 'inquiryAnswer':
      return message.answers.flatMap(({ answer, ...rest }) =>
        answer === 'committed' || answer === 'aborted' ? [{ ...rest, outcome: answer }] : [],
      )
    default:
      return []
  }
}

/** Plays histories at two leaders of one log that overlap, and returns the kinds of outcomes that were reported. */
async function playAtTwoLeaders(parameters: fc.Parameters<[[boolean, Step][]]>): Promise<Set<string>> {
  const reported = new Set<string>()
  const history = fc.array(fc.tuple(fc.boolean(), step), { minLength: 5, maxLength: 60 })
  const agree = fc.property(history, async (steps) => {
    const first = new ScriptedReplica()
    const stages = [
      LeaderHarness.leading({}, undefined, first),
      LeaderHarness.leading({}, undefined, new ScriptedReplica(first)),
    ] as const
    for (const [isSecond, event] of steps) {
      await play(stages[isSecond ? 1 : 0], event)
      await settled()
      for (const { message } of stages.flatMap(({ bus }) => bus.sent.splice(0))) {
        for (const { id: of, digest, outcome } of outcomesIn(message)) {
          expect(recordOf(first.space, of)).toMatchObject({ outcome, digest })
          reported.add(`${message.type} ${outcome}`)
        }
      }
    }
  })
  await fc.assert(agree, parameters)
  return reported
}

test('all outcomes that two overlapping leaders of one log send match the records', async () => {
  await playAtTwoLeaders({ numRuns: 300 })
})

test('the generated histories contain each outcome in each kind of message', async () => {
  // One seed, so that it is the same each time.
  const reported = await playAtTwoLeaders({ numRuns: 300, seed: 1 })
  const types = ['outcome', 'decided', 'looked', 'inquiryAnswer']
  expect([...reported].toSorted()).toEqual(types.flatMap((type) => [`${type} aborted`, `${type} committed`]).toSorted())
})

test('once the faults stop, no transaction stays pending and every request has a reply', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 40 }), async (steps) => {
      const harness = LeaderHarness.leading()
      for (const event of steps) {
        await play(harness, event)
        await settled()
      }
      await play(harness, { kind: 'release' })
      await harness.clock.pass(20_000)
      expect(harness.leader.commits.size).toBe(0)
    }),
    { numRuns: 200 },
  )
})
