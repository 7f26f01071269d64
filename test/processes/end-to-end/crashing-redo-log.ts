// A replica flushes small commits to its redo log, with the functions of node:fs, and copies them to LMDB later.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename } from 'node:path'
import { decodeRedo, type Put, pageBytes, saltBytes } from '../../../packages/raft/src/store/lmdb/redo-record.ts'
import { fromSectors } from '../../../packages/raft/src/store/lmdb/sector.ts'
import { armedPoint, reach } from './crash-point.ts'
import { hasDecision } from './log-block.ts'

const saltAt = 4

/** The contents of all commits that this process has written to its redo log. */
const commits: Buffer[] = []

/** Whether a value has already been flushed to the redo log. */
export function isInRedoLog(value: Buffer): boolean {
  return commits.some((commit) => commit.includes(value))
}

/** Lets the commits of a redo log crash before or after their flush. */
export function watchRedoLog(): void {
  const { openSync, writeSync, fdatasync, fdatasyncSync } = fs
  let log: { readonly path: string; readonly descriptor: number } | undefined
  let isDecision = false
  const flushed = (descriptor: number): void => {
    if (descriptor === log?.descriptor && isDecision) reach('after flush of a decision')
  }
  Object.assign(fs, {
    openSync(...args: Parameters<typeof openSync>): number {
      const [path, descriptor] = [String(args[0]), openSync(...args)]
      if (basename(path) === 'redo' && args[1] === 'r+') log = { path, descriptor }
      return descriptor
    },
    writeSync(...args: [descriptor: number, pages: Buffer, offset: number, length: number, position: number]): number {
      const [descriptor, pages, , , position] = args
      if (descriptor !== log?.descriptor) return writeSync(...args)
      commits.push(fromSectors(pages).bytes)
      const puts = armedPoint() === undefined ? [] : putsOf(log.path, pages, position)
      isDecision = puts.some(({ key, value }) => hasDecision(key, value))
      if (isDecision) reach('before flush of a decision')
      return writeSync(...args)
    },
    fdatasyncSync(descriptor: number): void {
      fdatasyncSync(descriptor)
      flushed(descriptor)
    },
    fdatasync(descriptor: number, done: fs.NoParamCallback): void {
      fdatasync(descriptor, (error) => {
        flushed(descriptor)
        done(error)
      })
    },
  })
  syncBuiltinESMExports()
}

/** The puts that the log would gain from these pages. */
function putsOf(path: string, pages: Buffer, position: number): readonly Put[] {
  const file = fs.readFileSync(path)
  const salt = fromSectors(pages).bytes.subarray(saltAt, saltAt + saltBytes)
  const readPuts = (): readonly Put[] => decodeRedo(file.subarray(pageBytes), salt, true).puts
  const earlier = readPuts().length
  pages.copy(file, position)
  return readPuts().slice(earlier)
}
