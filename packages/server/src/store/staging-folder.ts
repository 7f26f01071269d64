import { renameSync, rmSync } from 'node:fs'
import { readdir, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { flushNames } from '@verdict/runtime'

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/**
 * Runs `use`, then removes the staging folder, also if a signal interrupts the command: a copy of a group may have
 * gigabytes. `use` moves out of it what is to stay. Its `AbortSignal` is aborted before the folder is removed, so that
 * it can stop its child processes.
 */
export async function withStagingFolder<T>(draft: string, use: (ended: AbortSignal) => Promise<T>): Promise<T> {
  const ended = new AbortController()
  const clear = (): void => {
    ended.abort()
    rmSync(draft, { recursive: true, force: true })
  }
  const end = (signal: NodeJS.Signals): void => {
    clear()
    process.kill(process.pid, signal) // the listener is gone now, so the signal ends the process
  }
  for (const signal of signals) process.once(signal, end)
  try {
    return await use(ended.signal)
  } finally {
    for (const signal of signals) process.off(signal, end)
    clear()
  }
}

/**
 * Moves a staging folder to its target, which may be an empty folder. Flushes the directory entries, so that they
 * survive a power failure.
 */
export async function moveIntoPlace(target: string, draft: string): Promise<void> {
  await rmdir(target).catch(ignoreMissing)
  // A rename on another thread could overlap with the removal after a signal, which would then empty the folder under
  // its final name.
  renameSync(draft, target)
  for (const entry of await readdir(target, { withFileTypes: true }))
    if (entry.isDirectory()) await flushNames(join(target, entry.name))
}

export function ignoreMissing(error: unknown): undefined {
  if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
  throw error
}
