import type { Decision, TransactionId } from '@verdict/protocol'
import type { LogIndex } from '@verdict/raft'
import * as fc from 'fast-check'
import { type Command, encodeCommand } from '../src/core/machine/command.ts'
import { type Applied, decisions } from '../src/core/machine/decisions.ts'
import { formatOf, newestFormat } from '../src/core/machine/format.ts'
import { unsettled } from '../src/core/machine/records.ts'
import { type MemorySpace, newGroup } from './memory-space.ts'
import { calledList, decision, id, owner, p, q, s, token } from './samples.ts'

export const resolution = { by: 'alice', as: owner, because: 'written again by hand', atMs: 1 }

/** A replica's log of one: applies commands in order. */
export class Log {
  readonly space: MemorySpace
  private index = 0

  constructor(format?: number) {
    this.space = newGroup(format)
  }

  apply(command: Command): Applied {
    this.index += 1
    return decisions.apply(this.space, this.index as LogIndex, encodeCommand(command, formatOf(this.space)))
  }

  decide(over: Decision): Applied {
    return this.apply({ kind: 'decide', decision: over })
  }

  advance(keptEpochs = 10): Applied {
    return this.apply({ kind: 'advance', keptEpochs })
  }

  hazard(of: TransactionId, hazard: Extract<Command, { kind: 'hazard' }>['hazard'], participant = p): Applied {
    return this.apply({ kind: 'hazard', id: of, participant, hazard, note: 'seen' })
  }

  resolve(of: TransactionId, participant = p, by = 'alice'): Applied {
    return this.apply({ kind: 'resolve', id: of, participant, resolution: { ...resolution, by } })
  }

  raise(): Applied {
    return this.apply({ kind: 'upgrade', to: newestFormat })
  }

  unsettledIds(): TransactionId[] {
    return unsettled(this.space, 100).records.map((record) => record.id)
  }
}

/** The transactions that arbitrary logs are about: of two epochs, few of them, so that their commands collide. */
export const numbers: readonly number[] = [1, 2, 3, 4]

export function numbered(number: number): TransactionId {
  return id(number, { epoch: 1 + (number % 2) })
}

export const ids: fc.Arbitrary<TransactionId> = fc.constantFrom(...numbers).map(numbered)

/** Any command that a log of the first format may hold, rules of the protocol broken or not. */
export const olderCommands: fc.Arbitrary<Command> = fc.oneof(
  fc
    .record({
      of: ids,
      outcome: fc.constantFrom('committed' as const, 'aborted' as const),
      list: fc.constantFrom(calledList(p, q), calledList(p, s), calledList(p)),
      votes: fc.array(
        fc.constantFrom('prepared' as const, 'read-only' as const, 'refused' as const, 'unknown' as const),
        {
          minLength: 2,
          maxLength: 2,
        },
      ),
    })
    .map(({ of, outcome, list, votes }) => {
      const created = decision(of, outcome, list)
      const branches = created.branches.map((branch, position) => ({ ...branch, vote: votes[position] ?? 'unknown' }))
      return { kind: 'decide' as const, decision: { ...created, branches } }
    }),
  fc.array(ids, { maxLength: 3 }).map((settled) => ({ kind: 'settled' as const, ids: settled })),
  fc.integer({ min: 1, max: 3 }).map((keptEpochs) => ({ kind: 'advance' as const, keptEpochs })),
  fc.constant({ kind: 'forget' as const }),
  fc.record({
    kind: fc.constant('hazard' as const),
    id: ids,
    participant: fc.constantFrom(p, q, s),
    hazard: fc.constantFrom('effects-lost' as const, 'aborted-met-committed' as const),
    note: fc.constant('seen'),
  }),
  fc.record({
    kind: fc.constantFrom('resolve' as const, 'release' as const),
    id: ids,
    participant: fc.constantFrom(p, q, s),
    resolution: fc.constant(resolution),
  }),
)

/** Commands of participants and operators about stores. */
const storeCommands: fc.Arbitrary<Command> = fc
  .record({ participant: fc.constantFrom(p, q), mark: fc.constantFrom(token(p), token(q), token(s)) })
  .chain(({ participant, mark }) =>
    fc.constantFrom<Command>(
      { kind: 'stand', participant, store: { mark, text: `store ${mark}` } },
      { kind: 'leave', participant, from: mark, resolution },
    ),
  )

/** Any command of the newest format. */
export const commands: fc.Arbitrary<Command> = fc.oneof(
  { arbitrary: olderCommands, weight: 5 },
  { arbitrary: storeCommands, weight: 1 },
  { arbitrary: fc.array(ids, { maxLength: 3 }).map((aborts) => ({ kind: 'heard' as const, ids: aborts })), weight: 1 },
  {
    arbitrary: fc.record({ kind: fc.constant('ended' as const), id: ids, participant: fc.constantFrom(p, q, s) }),
    weight: 1,
  },
  {
    arbitrary: fc
      .tuple(ids, fc.constantFrom(p, q, s), fc.subarray(['effects-lost', 'never-acknowledged'] as const), fc.boolean())
      .map(([of, participant, kinds, isGone]) => ({
        kind: 'resolve' as const,
        id: of,
        participant,
        resolution,
        kinds,
        ...(isGone && { isGone }),
      })),
    weight: 1,
  },
)

/** What any log may hold: one that was begun in the first format, and raised. */
export const raisedLogs: fc.Arbitrary<readonly Command[]> = fc
  .tuple(fc.array(olderCommands, { maxLength: 30 }), fc.array(commands, { maxLength: 40 }))
  .map(([older, newer]) => [...older, { kind: 'upgrade', to: newestFormat }, ...newer])
