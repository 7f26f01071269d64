import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { expect, vi } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import { DiskLatency } from '../src/store/lmdb/engine.ts'

/** Gives a test its own folder. The name has a dot and a space, as users' folders may. */
export async function inFolder(body: (path: string) => Promise<void>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'verdict raft.'))
  try {
    await body(join(folder, 'n1.store'))
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

/** Starts one of the programs in this folder on a store. */
export function startWriter(path: string, name = 'lmdb-writer.ts'): ChildProcessByStdio<null, Readable, null> {
  const program = fileURLToPath(new URL(name, import.meta.url))
  return spawn(process.execPath, [...startOptions, program, path], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
}

/** Kills the writer with SIGKILL after it has printed `lines` lines, and returns the last one. */
export async function writeAndKill(path: string, lines: number, name?: string): Promise<string> {
  const writer = startWriter(path, name)
  const exit = once(writer, 'exit')
  let last = ''
  let count = 0
  for await (const line of createInterface({ input: writer.stdout })) {
    last = line
    if (++count === lines) writer.kill('SIGKILL')
  }
  const [, signal] = (await exit) as [number | null, string | null]
  expect(signal).toBe('SIGKILL')
  return last
}

/** Lets stores write synchronously where that is permitted, as on a disk that has never stalled, until disposed of. */
export function onQuickDisk(): Disposable {
  return vi.spyOn(DiskLatency.prototype, 'mayWait').mockReturnValue(true)
}
