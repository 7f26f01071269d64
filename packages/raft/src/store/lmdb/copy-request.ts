import { accessSync, constants, existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { OwnedElsewhereError, Ownership, systemRandom, timers } from '@verdict/runtime'
import { processClock, sleep } from '@verdict/runtime/internal'
import { StoreError } from '../../core/log/errors.ts'
import type { EngineCopy } from '../storage-engine.ts'
import { dataFile, mayBeOpen, removeBeside } from './database.ts'

// Only the process that has a store open reads it. Another process that needs a copy locks a file in the store's
// folder, writes a request file beside it, and waits for reply files, which are named after the request. When the
// requesting process ends for any reason, the operating system releases the lock, and the copy is removed.

const lockFile = 'copying'

/** Requests and replies are files with an id in their names. */
const requestPrefix = 'request-'
const answerPrefix = 'copy-'

/**
 * The kinds of reply file. `begun` contains the time, and is rewritten until the copy is no longer needed. `done`
 * contains the name of the copy's folder. `failure` contains the reason why no copy was made.
 */
type Answer = 'begun' | 'done' | 'failure'

function answerTo(folder: string, id: string, answer: Answer): string {
  return join(folder, `${answerPrefix}${id}.${answer}`)
}

const pollMs = 250

/**
 * How long a request waits for a reply from the process that has the store open. If none arrives, that process hangs
 * or has ended.
 */
const maxSilenceMs = 5_000

/** How long a request waits while another process uses a copy. */
const maxWaitMs = 60_000

/** Writes copies of a store that this process has open, at the request of other processes. */
export class CopyServer {
  readonly #folder: string
  readonly #copy: () => Promise<EngineCopy>
  readonly #timer: NodeJS.Timeout
  /** The id of the current request. */
  #request: string | undefined
  /** The copy that was made for the current request. */
  #copied: EngineCopy | undefined

  constructor(folder: string, copy: () => Promise<EngineCopy>) {
    this.#folder = folder
    this.#copy = copy
    ifPossible(() => {
      removeBeside(folder, answerPrefix)
      makeLockFile(folder)
    })
    this.#timer = timers.setInterval(() => ifPossible(() => this.#poll()), pollMs)
    this.#timer.unref()
  }

  /**
   * Stops replying. The store removes its copies when it is closed. A process that is reading a copy can continue,
   * because it has the file open.
   */
  stop(): void {
    timers.clearInterval(this.#timer)
    this.#request = undefined
    ifPossible(() => {
      removeBeside(this.#folder, answerPrefix)
      // If a process takes the lock at this very moment, it may end up sharing a request with a later process. One of
      // the two then reads the store directly.
      if (pendingRequest(this.#folder) === undefined) removeBeside(this.#folder, lockFile)
    })
  }

  #poll(): void {
    const request = pendingRequest(this.#folder)
    if (request !== this.#request) {
      this.#request = request
      removeBeside(this.#folder, answerPrefix)
      void this.#copied?.remove().catch(() => undefined) // otherwise removed when the store is opened again
      this.#copied = undefined
      if (request !== undefined) void this.#write(request)
    }
    if (request !== undefined) writeFileSync(answerTo(this.#folder, request, 'begun'), String(timers.nowMs()))
  }

  async #write(id: string): Promise<void> {
    const answer = (kind: Answer, text: string): void => writeFileSync(answerTo(this.#folder, id, kind), text)
    try {
      const copy = await this.#copy()
      if (this.#request === id) {
        this.#copied = copy
        answer('done', basename(copy.path))
      } else await copy.remove()
    } catch (error) {
      if (this.#request === id) answer('failure', error instanceof Error ? error.message : String(error))
    }
  }
}

/**
 * Runs `work` and ignores its errors, because the disk may be full. Requests then get no reply, but the store can still
 * be used and closed.
 */
function ifPossible(work: () => void): void {
  try {
    work()
  } catch {
    // The requesting process reads the store directly.
  }
}

/**
 * Requests a copy from the process that has a store open, and keeps the copy until `use` is done. Returns false,
 * without calling `use`, if no process has the store open, or if that process does not reply.
 * @throws StoreError if the copy cannot be written, or if another process uses a copy for too long.
 */
export async function useCopy(from: string, use: (copy: string) => Promise<void>): Promise<boolean> {
  const lock = mayBeOpen(from) ? await takeLock(from) : undefined
  if (lock === undefined) return false
  const id = Buffer.from(systemRandom.bytes(8)).toString('hex')
  try {
    removeBeside(from, requestPrefix) // left by a process that was killed
    await writeFile(join(from, `${requestPrefix}${id}`), '')
    const copy = await folderOfCopy(from, id)
    if (copy === undefined) return false
    await use(join(from, copy, dataFile))
    return true
  } finally {
    removeBeside(from, requestPrefix)
    lock.release()
  }
}

/** Returns the folder's name once the copy is written; undefined if no process writes it. */
async function folderOfCopy(from: string, id: string): Promise<string | undefined> {
  const read = async (answer: Answer): Promise<string> => {
    const file = answerTo(from, id, answer)
    return existsSync(file) ? await readFile(file, 'utf8') : ''
  }
  for (
    let lastProgressMs = timers.nowMs(), heartbeat = '';
    timers.nowMs() - lastProgressMs < maxSilenceMs;
    await sleep(processClock, pollMs / 4)
  ) {
    const folder = await read('done')
    if (folder !== '') return folder
    const failure = await read('failure')
    if (failure !== '') throw new StoreError('failed', failure)
    const latestHeartbeat = (await read('begun')) || heartbeat
    if (latestHeartbeat === heartbeat) continue
    heartbeat = latestHeartbeat
    lastProgressMs = timers.nowMs()
  }
  return undefined
}

/** Takes the exclusive lock for copying. Returns undefined if this process may not write to the folder. */
async function takeLock(folder: string): Promise<Ownership | undefined> {
  for (const beganMs = timers.nowMs(); ;) {
    try {
      return new Ownership(join(folder, lockFile))
    } catch (cause) {
      if (!(cause instanceof OwnedElsewhereError)) return undefined
      if (timers.nowMs() - beganMs < maxWaitMs) await sleep(processClock, pollMs)
      else
        throw new StoreError(
          'in-use',
          `The store in ${folder} is being copied by ${cause.holder}. Stop that copy first, or wait for it to finish.`,
          {
            cause,
          },
        )
    }
  }
}

/** Returns the id of the request whose process is still running, and removes requests whose process has ended. */
function pendingRequest(folder: string): string | undefined {
  const request = readdirSync(folder).find((name) => name.startsWith(requestPrefix))
  if (request === undefined) return undefined
  try {
    const lock = new Ownership(join(folder, lockFile))
    removeBeside(folder, requestPrefix)
    lock.release()
    return undefined
  } catch (error) {
    return error instanceof OwnedElsewhereError ? request.slice(requestPrefix.length) : undefined
  }
}

/**
 * Creates the lock file as the replica's user. Root can lock that user's file, but that user could not lock a file that
 * root had created.
 */
function makeLockFile(folder: string): void {
  const file = join(folder, lockFile)
  try {
    accessSync(file, constants.W_OK)
  } catch {
    rmSync(file, { force: true })
    writeFileSync(file, '')
  }
}
