import type { Outcome } from '@verdict/protocol'
import { expect, test } from 'vitest'
import type { CommitEvent } from '../src/core/commit.ts'
import type { StoredRecord } from '../src/core/machine/records.ts'
import { NoteStore } from '../src/telemetry/note-store.ts'
import { id } from './samples.ts'

const every = 10

test('a leader retains the notes of unusual transactions, and of some ordinary ones', () => {
  let nowMs = 0
  const notes = new NoteStore({ nowMs: () => nowMs, wallMs: () => nowMs, after: () => ({ cancel() {} }) }, every)
  const run = (
    n: number,
    how: { readonly outcome?: Outcome; readonly ms?: number; readonly kind?: 'inquired' },
  ): boolean => {
    const { outcome = 'committed', ms = 1, kind = 'commitRequested' } = how
    notes.stepped(id(n), { kind, holder: {} } as CommitEvent, [])
    nowMs += ms
    notes.decided(id(n), { id: id(n), outcome } as StoredRecord)
    expect(notes.get(id(n))?.notes.map(({ what }) => what)).toContain('decide')
    notes.end(id(n))
    return notes.get(id(n)) !== undefined
  }
  const usual = Array.from({ length: 3 * every }, (_, n) => run(n, {}))
  expect(usual.filter(Boolean)).toHaveLength(3)
  expect(run(100, { outcome: 'aborted' })).toBe(true)
  expect(run(101, { ms: 1_000 })).toBe(true)
  expect(run(102, { kind: 'inquired' })).toBe(true)
  for (let n = 200; n < 1_300; n += 1) run(n, { outcome: 'aborted' })
  expect([100, 101, 102, 200].map((n) => notes.get(id(n)))).toEqual([undefined, undefined, undefined, undefined])
})
