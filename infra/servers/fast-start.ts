import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** With 16 MB for new objects from the start, a process collects garbage less often while it loads its modules. */
const roomForNewObjects = '--min-semi-space-size=16'

/** Node leaves `console.Console` out of a snapshot, so the program of the snapshot restores it. */
const snapshotProgram = `
const { Console } = console
require('node:v8').startupSnapshot.addDeserializeCallback(() => { console.Console ??= Console })`

/** Options of Node that make a process start faster. The tests start more than a thousand processes. */
export const fastStart: readonly string[] = [roomForNewObjects, ...snapshotOption()]

/**
 * Some builds of Node, such as that of conda-forge, compile their built-in modules at every start, which takes over 100 ms. A startup snapshot
 * contains the compiled modules. It is built once for each build of Node, and left out if that fails.
 */
function snapshotOption(): readonly string[] {
  // A process that was started from the snapshot reports compiled modules too, but its children still need the option.
  if (process.features.cached_builtins)
    return process.execArgv.filter((option) => option.startsWith('--snapshot-blob='))
  const build = createHash('sha256')
    .update(JSON.stringify([process.versions, process.config, snapshotProgram]))
    .digest('hex')
  const folder = join(import.meta.dirname, '..', '..', '.tools', 'snapshots')
  const blob = join(folder, `${build.slice(0, 16)}.blob`)
  if (!existsSync(blob)) {
    const [program, draft] = [join(folder, `${process.pid}.cjs`), join(folder, `${process.pid}.draft`)]
    mkdirSync(folder, { recursive: true })
    writeFileSync(program, snapshotProgram)
    const { status } = spawnSync(process.execPath, [
      roomForNewObjects,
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
