import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { GroupId, StatusReport } from '@verdict/protocol'
import { createLog } from '@verdict/telemetry'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { ProcessState } from '../src/replica/health.ts'
import { ScheduledBackups } from '../src/server/backups.ts'

const group = 'main_ct7ikp4z5ebxm' as GroupId

const minute = 60_000

/** Starts a backup whose process gets SIGINT, and returns when the schedule has seen it end. */
async function interruptBackup(stopping: AbortController): Promise<ScheduledBackups> {
  vi.useFakeTimers({ toFake: ['setTimeout'] })
  const timers = vi.spyOn(globalThis, 'setTimeout')
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-backups-'))
  const program = join(folder.path, 'interrupted.cjs')
  writeFileSync(program, "process.kill(process.pid, 'SIGINT')")
  const { argv, execArgv } = process
  Object.assign(process, { argv: [process.execPath, program], execArgv: [] })
  onTestFinished(() => {
    Object.assign(process, { argv, execArgv })
    // After `mockRestore`, a later `restoreAllMocks` in this process would put the fake `setTimeout` back.
    vi.restoreAllMocks()
    stopping.abort()
    vi.useRealTimers()
    folder.remove()
  })
  const report = { group, leader: 'b', commitIndex: 1, appliedIndex: 1 } as StatusReport
  const ready: ProcessState = {
    phase: 'serving',
    coordinator: { status: () => report },
    bus: { lacking: () => undefined },
  }
  const backups = new ScheduledBackups(
    { folder: folder.path, everyMs: 60 * minute, kept: 24 },
    { name: 'a', dataFolder: '', manifest: '', state: () => ready },
    createLog({ name: 'test', level: 'silent' }),
    stopping.signal,
  )
  backups.start()
  // The only longer timer is the time limit of the process.
  while (!timers.mock.calls.some(([, ms = 0]) => ms <= minute)) await new Promise(setImmediate)
  return backups
}

test('a backup fails if only its own process gets a signal', async () => {
  const backups = await interruptBackup(new AbortController())
  await vi.advanceTimersByTimeAsync(1_000)
  expect(backups.report.failure).toBe('The process that copies the store was ended by SIGINT.')
})

test('a backup does not fail if a supervisor signals its process just before the server', async () => {
  const stopping = new AbortController()
  const backups = await interruptBackup(stopping)
  await vi.advanceTimersByTimeAsync(100)
  stopping.abort()
  await vi.advanceTimersByTimeAsync(1_000)
  expect(backups.report.failure).toBeUndefined()
})
