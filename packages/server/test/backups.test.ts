import { mkdirSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { GroupId, StatusReport } from '@verdict/protocol'
import { createLog } from '@verdict/telemetry'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { ProcessState } from '../src/replica/health.ts'
import { ScheduledBackups } from '../src/server/backups.ts'

const group = 'main_ct7ikp4z5ebxm' as GroupId

const minute = 60_000

/** Its replica knows no leader, so the server reads its folder but saves nothing. */
const unready: ProcessState = {
  phase: 'serving',
  coordinator: { status: () => ({ group }) as StatusReport },
  bus: { lacking: () => undefined },
}

/** Starts the hourly schedule of the server a at noon, in a folder with these backups. */
function startAtNoon(...names: readonly string[]): ScheduledBackups {
  vi.useFakeTimers({ now: Date.parse('2026-03-01T12:00:00Z'), toFake: ['Date', 'performance'] })
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-backups-'))
  const stopping = new AbortController()
  onTestFinished(() => {
    stopping.abort()
    vi.useRealTimers()
    folder.remove()
  })
  for (const name of names) mkdirSync(join(folder.path, name))
  const backups = new ScheduledBackups(
    { folder: folder.path, everyMs: 60 * minute, kept: 24 },
    { name: 'a', dataFolder: '', manifest: '', state: () => unready },
    createLog({ name: 'test', level: 'silent' }),
    stopping.signal,
  )
  backups.start()
  return backups
}

/** `expect.poll` would advance the fake clock. */
async function untilRead(backups: ScheduledBackups): Promise<void> {
  while (backups.report.ageMs === undefined) await new Promise(setImmediate)
}

test('after a restart, the age is that of the newest complete backup of this server and this group', async () => {
  const backups = startAtNoon(
    `${group}-a-20260301T100000Z`,
    `${group}-a-20260301T110000Z`,
    `${group}-a-20260301T115000Z.draft-x`,
    `${group}-b-20260301T115500Z`,
    'main_aaaaaaaaaaaaa-a-20260301T115900Z',
  )
  await untilRead(backups)
  expect(backups.report).toEqual({ everyMs: 60 * minute, ageMs: 60 * minute })
  vi.advanceTimersByTime(30 * minute)
  expect(backups.report.isOverdue).toBeUndefined()
  vi.advanceTimersByTime(1)
  expect(backups.report.isOverdue).toBe(true)
})

test.each([
  ['an old backup', [`${group}-a-20260201T120000Z`]],
  ['no backup', []],
])('a server that starts with %s is overdue only after five minutes', async (_, names) => {
  const backups = startAtNoon(...names)
  if (names.length > 0) await untilRead(backups)
  vi.advanceTimersByTime(5 * minute - 1)
  expect(backups.report.isOverdue).toBeUndefined()
  vi.advanceTimersByTime(1)
  expect(backups.report.isOverdue).toBe(true)
})
