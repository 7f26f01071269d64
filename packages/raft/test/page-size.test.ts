import { expect, test } from 'vitest'
import { adaptPageSize, firstPageSize, takePage } from '../src/core/leader/page-size.ts'
import { defaultSettings } from '../src/core/leader/settings.ts'
import { type Entry, entryBytes, type LogIndex, type Term } from '../src/core/log/entry.ts'

interface Link {
  readonly roundTripMs: number
  readonly bytesPerMs: number
}

/** Sends a megabyte of commands in pages, and returns the time that each page takes. */
function pageTimes({ roundTripMs, bytesPerMs }: Link, commandBytes: number): readonly number[] {
  const entry: Entry = { term: 1 as Term, index: 1 as LogIndex, kind: 'command', command: new Uint8Array(commandBytes) }
  const left = Array.from({ length: 1_000_000 / commandBytes }, () => entry)
  const size = firstPageSize(defaultSettings)
  const times: number[] = []
  while (left.length > 0) {
    const page = left.splice(0, takePage(size, left).length)
    size.elapsedMs = roundTripMs + (page.length * entryBytes(entry)) / bytesPerMs
    times.push(size.elapsedMs)
    adaptPageSize(size, defaultSettings)
  }
  return times
}

test.each([
  [250, 200],
  [250, 10_000],
  [400, 200],
  [400, 10_000],
])('pages grow on a fast link with a round trip of %i ms and commands of %i bytes', (roundTripMs, commandBytes) => {
  expect(pageTimes({ roundTripMs, bytesPerMs: 2000 }, commandBytes).length).toBeLessThanOrEqual(10)
})

test.each([20, 100, 500])('pages after the first arrive within an election timeout at %i KB/s', (bytesPerMs) => {
  const times = pageTimes({ roundTripMs: 1, bytesPerMs }, 200).slice(1)
  expect(Math.max(...times)).toBeLessThan(defaultSettings.electionTimeoutMinMs)
})
