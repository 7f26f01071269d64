// short-commits.json has the bytes with which 0.13.0 introduced format 5. Never record it again.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Command, decisions, encodeCommand, formatOf, recordOf } from '@verdict/coordinator/internal'
import type { TransactionId } from '@verdict/protocol'
import type { LogIndex } from '@verdict/raft'
import { describe, expect, test } from 'vitest'
import { MemorySpace } from '../../../packages/coordinator/test/memory-space.ts'
import type { RecordedLog } from './recording.ts'

const recorded: Required<Pick<RecordedLog, 'commands' | 'space' | 'records'>> = JSON.parse(
  readFileSync(join(import.meta.dirname, 'short-commits.json'), 'utf8'),
)
const ids = recorded.records.map(({ id }) => id)

function fromLog(): MemorySpace {
  const space = new MemorySpace()
  for (const [position, hex] of recorded.commands.entries()) {
    const command = Buffer.from(hex, 'hex')
    decisions.checkCommand?.(command)
    decisions.apply(space, (position + 1) as LogIndex, command)
  }
  return space
}

function fromState(): MemorySpace {
  const space = new MemorySpace()
  for (const [key, hex] of Object.entries(recorded.space)) space.put(key, Buffer.from(hex, 'hex'))
  decisions.check?.(space)
  return space
}

test('a log of format 5 leads to the recorded state, so that replicas of different releases agree', () => {
  expect(fromLog().hash()).toBe(fromState().hash())
})

describe('the short records of format 5', () => {
  test('are read with all their fields', () => {
    const space = fromState()
    expect(ids.map((id) => recordOf(space, id))).toMatchObject(recorded.records)
  })

  test('are deleted once they are settled and behind the horizon', () => {
    const space = fromState()
    let index = recorded.commands.length
    const retainedAfter = (command: Command): TransactionId[] => {
      index += 1
      decisions.apply(space, index as LogIndex, encodeCommand(command, formatOf(space)))
      return ids.filter((id) => recordOf(space, id) !== undefined)
    }
    const unsettled = recorded.records.filter(({ settled }) => !settled).map(({ id }) => id)
    expect(unsettled).toHaveLength(1)
    expect(retainedAfter({ kind: 'advance', keptEpochs: 2 })).toEqual(ids)
    expect(retainedAfter({ kind: 'advance', keptEpochs: 2 })).toEqual(unsettled)
    expect(retainedAfter({ kind: 'settled', ids: unsettled })).toEqual(unsettled)
    expect(retainedAfter({ kind: 'forget' })).toEqual([])
  })
})
