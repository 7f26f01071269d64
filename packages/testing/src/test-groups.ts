// Finds out whether the test that created a group still runs. The id of a test's group names its process: 20 bits spell
// a word, 22 are the process id, and 22 are random. A mark in the temporary folder shows where that id is valid.
import { runInThisContext } from 'node:vm'
import { type GroupId, type Incarnation, makeIncarnation, parseGroupId } from '@verdict/protocol'
import { sharedValue, testGroupPrefix } from '@verdict/protocol/internal'
import { systemRandom } from '@verdict/runtime'

// Module mocks do not reach the process outside a runner's sandbox. Spies change the real module, so the functions are
// taken at once, and are not the ones that tests usually replace, such as `writeFileSync`.
const realProcess: NodeJS.Process = runInThisContext('process')
const { closeSync, openSync, readSync, statSync, unlinkSync, writeSync } = realProcess.getBuiltinModule('node:fs')
const { tmpdir } = realProcess.getBuiltinModule('node:os')

const alphabet = 'abcdefghijklmnopqrstuvwxyz234567'
const pidBits = 22n
const chanceBits = 22n

/** Enough for a mark, and for the status line of a process up to its start time. */
const maxFileBytes = 1_024

/** The groups that this process has started, even if their marks could not be written. */
const ownGroups: Set<GroupId> = sharedValue('test groups', () => new Set())

const numberOf = (text: string): bigint =>
  Array.from(text).reduce((sum, letter) => sum * 32n + BigInt(alphabet.indexOf(letter)), 0n)

/** Makes the incarnation of a test's group in this process. */
export function makeTestIncarnation(): Incarnation {
  const pid = BigInt(process.pid) < 1n << pidBits ? BigInt(process.pid) : 0n // 0 counts as running
  const bytes = Buffer.from(systemRandom.bytes(8))
  const chance = bytes.readBigUInt64BE() & ((1n << chanceBits) - 1n)
  bytes.writeBigUInt64BE((((numberOf(testGroupPrefix) << pidBits) | pid) << chanceBits) | chance)
  return makeIncarnation(bytes)
}

/** Marks a group as running in this process, until the result is disposed of. */
export function markGroup(group: GroupId): Disposable {
  ownGroups.add(group)
  const mark = markOf(group)
  withFile(mark, 'wx', (file) => writeSync(file, startTimeOf(process.pid) ?? '')) // without it, the next run waits longer
  return { [Symbol.dispose]: () => attempt(() => unlinkSync(mark)) }
}

/** Returns the state of a group's test. A test in another container or on another machine is `elsewhere`. */
export function testStateOf(group: GroupId): 'no-test' | 'running' | 'killed' | 'elsewhere' {
  const { incarnation } = parseGroupId(group)
  if (!incarnation.startsWith(testGroupPrefix)) return 'no-test'
  if (ownGroups.has(group)) return 'running'
  const markedTime = readShortFile(markOf(group))
  if (markedTime === undefined) return 'elsewhere'
  const spare = BigInt(incarnation.length * 5 - 64)
  const pid = Number((numberOf(incarnation) >> (spare + chanceBits)) & ((1n << pidBits) - 1n))
  // A restarted container keeps its files, and uses the same process ids again.
  const isReused = markedTime !== '' && markedTime !== (startTimeOf(pid) ?? markedTime)
  return isReused || hasEnded(pid) ? 'killed' : 'running'
}

function hasEnded(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH' // under Jest, it is no instance of `Error`
  }
}

/** The path of a group's mark. On Linux, it names the PID namespace, and the file has the start time of the process. */
function markOf(group: GroupId): string {
  return `${tmpdir()}/verdict-${attempt(() => statSync('/proc/self/ns/pid').ino) ?? 0}-${group}`
}

/** On Linux, the start time is the 20th field after the name of the process. */
function startTimeOf(pid: number): string | undefined {
  return readShortFile(`/proc/${pid}/stat`)?.split(') ').at(-1)?.split(' ')[19]
}

function readShortFile(path: string): string | undefined {
  const bytes = Buffer.alloc(maxFileBytes)
  return withFile(path, 'r', (file) => bytes.toString('latin1', 0, readSync(file, bytes)))
}

function withFile<T>(path: string, flags: string, work: (file: number) => T): T | undefined {
  return attempt(() => {
    const file = openSync(path, flags)
    try {
      return work(file)
    } finally {
      closeSync(file)
    }
  })
}

/** Returns undefined after an error, because a missing file or a read-only folder must not fail a test. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work()
  } catch {
    return undefined
  }
}
