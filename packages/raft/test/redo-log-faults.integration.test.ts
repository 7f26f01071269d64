import { deepStrictEqual } from 'node:assert'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SeededRandom } from '@verdict/runtime/simulated'
import { expect, test, vi } from 'vitest'
import type { Entry, LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import { initLmdbStore, openLmdbStore } from '../src/store/lmdb/store.ts'
import type { LogStore } from '../src/store/store.ts'
import { inFolder } from './lmdb-folder.ts'
import { batchOf, entryAt, identity } from './store-samples.ts'

// Faults to inject: into the next flush of the redo log, the next write to it, or the next check of free space before a
// write to LMDB.
const faults = vi.hoisted(() => ({ next: '', left: 0 }))
function isDue(kind: string): boolean {
  if (faults.next !== kind || faults.left-- > 0) return false
  faults.next = ''
  return true
}
vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>()
  const fdatasync = (descriptor: number, done: (error: Error | null) => void): void =>
    isDue('flush') ? void setImmediate(() => done(new Error('EIO'))) : fs.fdatasync(descriptor, done)
  return {
    ...fs,
    fdatasync,
    fdatasyncSync: (descriptor: number) => {
      if (isDue('flush')) throw new Error('EIO')
      fs.fdatasyncSync(descriptor)
    },
    writeSync: (descriptor: number, bytes: Buffer, offset: number, length: number, position: number) =>
      isDue('write')
        ? fs.writeSync(descriptor, bytes, offset, Math.floor(length / 2), position)
        : fs.writeSync(descriptor, bytes, offset, length, position),
  }
})
vi.mock('@verdict/runtime', async (original) => {
  const runtime = await original<typeof import('@verdict/runtime')>()
  return {
    ...runtime,
    checkRoomForWrite: (...args: Parameters<typeof runtime.checkRoomForWrite>) => {
      if (isDue('room')) throw new Error('the disk is full')
      runtime.checkRoomForWrite(...args)
    },
  }
})

interface Model {
  readonly log: readonly Entry[]
  readonly base: number
  readonly applied: number
  readonly term: number
  readonly vote: string | undefined
  readonly space: Readonly<Record<string, string>>
}

function formatEntry({ index, term, command }: Entry): string {
  return `${index} ${term} ${Buffer.from(command).toString().trim()}`
}

/** The model's entries are compared after each step, so each is formatted once. */
const formatted = new WeakMap<Entry, string>()

function formatModelEntry(entry: Entry): string {
  const text = formatted.get(entry) ?? formatEntry(entry)
  formatted.set(entry, text)
  return text
}

function contentsOf(store: LogStore): unknown {
  const { base, state, lastIndex } = store
  const entries =
    lastIndex > base.index ? store.read((base.index + 1) as LogIndex, 99_999, Number.POSITIVE_INFINITY) : []
  return {
    log: entries.map(formatEntry),
    base: base.index,
    applied: state.appliedIndex,
    term: state.hardState.term,
    vote: state.hardState.votedFor,
    space: Object.fromEntries(store.list('', 9_999).map(([key, value]) => [key, Buffer.from(value).toString()])),
  }
}

function expectedContents({ log, base, space, ...others }: Model): unknown {
  const rest = {
    ...others,
    space: Object.fromEntries(Object.entries(space).toSorted(([a], [b]) => (a < b ? -1 : 1))),
  }
  const entries = log.filter(({ index }) => index > base)
  return {
    log: entries.map(formatModelEntry),
    base,
    ...rest,
  }
}

type Image = Readonly<Record<'data.mdb' | 'redo', Buffer | undefined>>

/**
 * Returns the files as kill -9 would leave them at this moment. This thread is blocked meanwhile, so no commit begins,
 * but a running one goes on.
 */
function imageOf(path: string): Image {
  const data = readWhenStable(join(path, 'data.mdb'))
  const redo = join(path, 'redo') // only this thread writes records to it
  return { 'data.mdb': data, redo: existsSync(redo) ? readFileSync(redo) : undefined }
}

/**
 * Reads a file until two reads are equal, because LMDB's thread may write during a read. A single read can combine the
 * size before a commit with the meta page after it. No crash leaves such a file, and LMDB dies of SIGBUS when it reads
 * the missing pages.
 */
function readWhenStable(file: string): Buffer | undefined {
  if (!existsSync(file)) return undefined
  for (let previous = readFileSync(file); ;) {
    const bytes = readFileSync(file)
    if (bytes.equals(previous)) return bytes
    previous = bytes
  }
}

async function recover(path: string, image: Image): Promise<unknown> {
  const { next } = faults
  faults.next = ''
  mkdirSync(path, { recursive: true })
  for (const [name, bytes] of Object.entries(image)) if (bytes) writeFileSync(join(path, name), bytes)
  try {
    const store = await openLmdbStore({ ...identity, path })
    try {
      return contentsOf(store)
    } finally {
      await store.close()
    }
  } finally {
    rmSync(path, { recursive: true })
    faults.next = next
  }
}

/** Checks that a store has the state from before a write, or the state from after it. */
function expectBeforeOrAfter(found: unknown, before: Model, after: Model, where: string): void {
  const texts = [expectedContents(before), expectedContents(after)].map((state) => JSON.stringify(state))
  if (texts.includes(JSON.stringify(found))) return
  const brief = (state: unknown): string => {
    const { log, ...rest } = state as { log: string[] }
    return JSON.stringify({ ...rest, entries: log.length, first: log[0], last: log.at(-1) })
  }
  throw new Error(
    `${where}: found ${brief(found)}\nbefore ${brief(expectedContents(before))}\nafter ${brief(expectedContents(after))}`,
  )
}

test.each([
  ['raft', 1],
  ['raft', 2],
  ['paxos', 4],
] as const)('on %s any crash, power cut or fault keeps everything acknowledged, with seed %i', (consensus, seed) =>
  inFolder(async (path) => {
    const random = new SeededRandom(seed)
    const pick = (below: number): number => random.integer(0, below - 1)
    await initLmdbStore({ ...identity, path, consensus })
    let store = await openLmdbStore({ ...identity, path })
    let model: Model = { log: [], base: 0, applied: 0, term: 1, vote: undefined, space: {} }
    const counts = { crashes: 0, cuts: 0, faults: 0, reopened: 0 }
    await store.write(batchOf({}))
    for (let step = 0; step < 260; step++) {
      const before = model
      const imageBefore = imageOf(path)
      const last = model.log.length
      // Mostly small appends; also replaced entries, votes, applied entries and compaction.
      const kind = pick(12)
      const replaces = kind === 0 && last > model.applied
      const first = replaces ? model.applied + 1 + pick(last - model.applied) : last + 1
      const term = replaces || kind === 1 ? model.term + 1 : model.term
      const vote = kind === 1 ? `n${1 + pick(3)}` : replaces ? undefined : model.vote
      const count = kind === 1 ? 0 : 1 + pick(kind === 2 ? 100 : 3)
      const entries = Array.from({ length: count }, (_, at) => ({
        ...entryAt(first + at, term),
        command: Buffer.from(`${step}.${at}`.padEnd(pick(9) === 0 ? 5_000 : 5)),
      }))
      // With Paxos, the entries after the replaced ones stay, because they may be committed.
      const following = consensus === 'paxos' ? model.log.slice(first - 1 + count) : []
      const log = [...model.log.slice(0, first - 1), ...entries, ...following]
      const applied = kind >= 3 && kind <= 5 ? model.applied + pick(last - model.applied + 1) : model.applied
      const changed = kind === 4 && applied > model.applied ? { [`k${pick(5)}`]: String(step) } : {}
      const compactTo =
        kind === 6 && model.applied > model.base ? model.base + 1 + pick(model.applied - model.base) : undefined
      const after: Model = {
        log,
        base: compactTo ?? model.base,
        applied,
        term,
        vote,
        space: { ...model.space, ...changed },
      }
      const willFail = pick(8) === 0
      if (willFail) Object.assign(faults, { next: ['flush', 'write', 'room'][pick(3)], left: pick(2) })
      const writing = store.write(
        batchOf({
          hardState: { term: term as Term, votedFor: vote as ReplicaId | undefined },
          entries,
          appliedIndex: applied as LogIndex,
          changes: new Map(Object.entries(changed).map(([key, value]) => [key, Buffer.from(value)])),
          compactTo: compactTo as LogIndex | undefined,
        }),
        pick(2) === 0,
      )
      let isDone = false
      const done = writing
        .then(
          () => true,
          () => false,
        )
        .finally(() => (isDone = true))
      if (pick(6) === 0) {
        for (let turn = pick(4); turn > 0 && !isDone; turn--) await new Promise((resolve) => setImmediate(resolve))
        const found = await recover(`${path}.crash`, imageOf(path))
        expectBeforeOrAfter(found, before, after, `crash at step ${step}, kind ${kind}`)
        counts.crashes++
      }
      if (await done) {
        model = after
        deepStrictEqual(contentsOf(store), expectedContents(model))
        const now = imageOf(path)
        if (
          now.redo &&
          imageBefore.redo &&
          now['data.mdb']?.equals(imageBefore['data.mdb'] ?? Buffer.alloc(0)) &&
          pick(4) === 0
        ) {
          // A power cut during this write: each sector is old or new.
          const redo = Buffer.from(imageBefore.redo)
          for (let at = 0; at < redo.length; at += 512) if (pick(3) > 0) now.redo.copy(redo, at, at, at + 512)
          const found = await recover(`${path}.cut`, { ...now, redo })
          expectBeforeOrAfter(found, before, after, `cut at step ${step}, kind ${kind}`)
          counts.cuts++
        }
      } else {
        // The write may be on disk or not, and no other write follows. The process is killed now, or the store is
        // closed.
        counts.faults++
        faults.next = ''
        const killed = await recover(`${path}.crash`, imageOf(path))
        expectBeforeOrAfter(killed, before, after, `killed after a fault at step ${step}, kind ${kind}`)
        await store.close()
        store = await openLmdbStore({ ...identity, path })
        const found = contentsOf(store)
        expectBeforeOrAfter(found, before, after, `reopened after a fault at step ${step}, kind ${kind}`)
        model = JSON.stringify(found) === JSON.stringify(expectedContents(after)) ? after : before
      }
      faults.next = ''
      if (pick(40) === 0) {
        if (pick(2) === 0) Object.assign(faults, { next: 'room', left: 0 }) // the disk is full when it is closed
        const closing = store.close()
        const { term, vote, applied } = model
        const hardState = { term: term as Term, votedFor: vote as ReplicaId | undefined }
        const entry = entryAt(model.log.length + 1, term)
        const late = store.write(batchOf({ hardState, entries: [entry], appliedIndex: applied as LogIndex }))
        if (
          await late.then(
            () => true,
            () => false,
          )
        )
          model = { ...model, log: [...model.log, entry] }
        await closing
        faults.next = ''
        store = await openLmdbStore({ ...identity, path })
        expect(contentsOf(store)).toEqual(expectedContents(model))
        counts.reopened++
      }
    }
    await store.close()
    expect(
      Object.entries(counts).filter(([, count]) => count === 0),
      JSON.stringify(counts),
    ).toEqual([])
  }),
)
