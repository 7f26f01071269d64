import type { LogIndex } from '@verdict/raft'
import { Packr } from 'msgpackr'
import { expect, test } from 'vitest'
import { encodeCommand, UnreadableCommandError } from '../src/core/machine/command.ts'
import { decisions } from '../src/core/machine/decisions.ts'
import { formatOf, newestFormat, raiseFormat, UnreadableStateError } from '../src/core/machine/format.ts'
import { recordOf } from '../src/core/machine/records.ts'
import { MemorySpace } from './memory-space.ts'
import { decision, id } from './samples.ts'

const packr = new Packr({ useRecords: false })

function apply(space: MemorySpace, ...commands: Parameters<typeof encodeCommand>[0][]): void {
  for (const [position, command] of commands.entries()) {
    decisions.apply(space, (position + 1) as LogIndex, encodeCommand(command))
  }
}

test('a group has format 1 until it is raised, and never goes back', () => {
  const space = new MemorySpace()
  expect(formatOf(space)).toBe(1)
  raiseFormat(space, 3, 4)
  expect(formatOf(space)).toBe(3)
  raiseFormat(space, 2, 4)
  expect(formatOf(space)).toBe(3)
})

test('a replica that cannot follow stops at the entry that raises the format, before anything of it', () => {
  const space = new MemorySpace()
  apply(space, { kind: 'decide', decision: decision(id(1), 'committed') })
  const hash = space.hash()
  expect(() => apply(space, { kind: 'upgrade', to: newestFormat + 1 })).toThrow(UnreadableStateError)
  expect(space.hash()).toBe(hash)
})

test('a command that would stop every replica is refused before it enters the log', () => {
  const check = (command: Uint8Array): void => decisions.checkCommand?.(command)
  expect(() => check(encodeCommand({ kind: 'upgrade', to: newestFormat }))).not.toThrow()
  expect(() => check(encodeCommand({ kind: 'upgrade', to: newestFormat + 1 }))).toThrow(UnreadableStateError)
  const bytes = encodeCommand({ kind: 'forget' })
  expect(() => check(bytes)).not.toThrow()
  const unknown = bytes.slice()
  unknown.set(Buffer.from('remind'), Buffer.from(bytes).indexOf('forget'))
  expect(() => check(unknown)).toThrow(UnreadableCommandError)
  bytes[0] = newestFormat + 1
  expect(() => check(bytes)).toThrow(UnreadableCommandError)
})

test('raising the format to its current value changes nothing', () => {
  const space = new MemorySpace()
  apply(space, { kind: 'upgrade', to: 1 })
  expect(space.hash()).toBe(new MemorySpace().hash())
})

test('a replica does not start on a state of a later format', () => {
  const space = new MemorySpace()
  expect(() => decisions.check?.(space)).not.toThrow()
  raiseFormat(space, newestFormat, newestFormat + 1)
  expect(() => decisions.check?.(space)).not.toThrow()
  raiseFormat(space, newestFormat + 1, newestFormat + 1)
  expect(() => decisions.check?.(space)).toThrow(
    `The group's state has format ${newestFormat + 1}, but this replica reads formats up to ${newestFormat}.`,
  )
})

test('a record of a later form is not returned, and nothing is applied to it', () => {
  const space = new MemorySpace()
  apply(space, { kind: 'decide', decision: decision(id(1), 'committed') })
  const [[key, value] = ['', new Uint8Array()]] = space.list('record/', 1)
  const record = packr.unpack(value) as object
  space.put(key, packr.pack({ ...record, form: newestFormat + 1 }))
  const hash = space.hash()
  expect(() => recordOf(space, id(1))).toThrow(UnreadableStateError)
  expect(() => apply(space, { kind: 'settled', ids: [id(1)] })).toThrow(UnreadableStateError)
  expect(space.hash()).toBe(hash)
})

test('unknown fields of a record stay in it: the version that wrote them depends on them', () => {
  const space = new MemorySpace()
  apply(space, { kind: 'decide', decision: { ...decision(id(1), 'committed'), seenBy: 'x' } as never })
  apply(space, { kind: 'settled', ids: [id(1)] })
  expect(recordOf(space, id(1))).toMatchObject({ settled: true, seenBy: 'x' })
})
