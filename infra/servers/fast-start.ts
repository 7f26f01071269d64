import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** With 16 MB for new objects from the start, a process collects garbage less often while it loads its modules. */
const roomForNewObjects = '--min-semi-space-size=16'

/**
 * Settings of V8 that save processor time in the processes of tests, most of which live for seconds on a machine
 * without an idle processor. The demo and the benchmarks do not use them.
 */
const testSettings = [
  // Code is optimized later than usual, because most of it does not run long enough to repay the work.
  '--invocation-count-for-maglev=4000',
  '--invocation-count-for-turbofan=20000',
  '--wasm-tiering-budget=200000000',
  // The first full garbage collection comes later, and no other threads help with collections.
  '--initial-old-space-size=128',
  '--single-threaded-gc',
  // The space for new objects does not grow, because the first use of each page of memory costs a page fault.
  '--min-semi-space-size=8',
  '--max-semi-space-size=8',
]

/** Follows `fastStart` for a process that computes for minutes, and lets its space for new objects grow again. */
export const roomToCompute: readonly string[] = [roomForNewObjects, '--max-semi-space-size=0']

/** A process that was started with one of the two sets of options passes that set on, whatever its environment says. */
const usesTestSettings =
  testSettings.every((setting) => process.execArgv.includes(setting)) ||
  (process.env['VITEST'] !== undefined && !process.execArgv.includes(roomForNewObjects))

/**
 * V8 uses compiled code only under the settings with which it was compiled, so the snapshot is built with these too.
 */
const v8Settings = usesTestSettings ? testSettings : [roomForNewObjects]

/** Node leaves `console.Console` out of a snapshot, so the program of the snapshot restores it. */
const snapshotProgram = `
const { Console } = console
require('node:v8').startupSnapshot.addDeserializeCallback(() => { console.Console ??= Console })`

/** Options of Node that make a process start faster. The tests start more than a thousand processes. */
export const fastStart: readonly string[] = [...v8Settings, ...snapshotOption()]

/**
 * Some builds of Node, such as that of conda-forge, compile their built-in modules at every start, which takes over 100
 * ms. A startup snapshot contains the compiled modules. It is built once for each build of Node, and left out if that
 * fails.
 */
function snapshotOption(): readonly string[] {
  // A process that was started from the snapshot reports compiled modules too, but its children still need the option.
  if (process.features.cached_builtins)
    return process.execArgv.filter((option) => option.startsWith('--snapshot-blob='))
  const build = createHash('sha256')
    .update(JSON.stringify([process.versions, process.config, v8Settings, snapshotProgram]))
    .digest('hex')
  const folder = join(import.meta.dirname, '..', '..', '.tools', 'snapshots')
  const blob = join(folder, `${build.slice(0, 16)}.blob`)
  if (!existsSync(blob)) {
    const [program, draft] = [join(folder, `${process.pid}.cjs`), join(folder, `${process.pid}.draft`)]
    mkdirSync(folder, { recursive: true })
    writeFileSync(program, snapshotProgram)
    const { status } = spawnSync(process.execPath, [
      ...v8Settings,
      '--snapshot-blob',
      draft,
      '--build-snapshot',
      program,
    ])
    rmSync(program)
    if (status !== 0) return []
    renameSync(draft, blob)
  }
  return [`--snapshot-blob=${blob}`]
}
