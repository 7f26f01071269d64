import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import { OwnedElsewhereError, Ownership } from '../src/ownership.ts'

let folder: string
let file: string

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'verdict-runtime-'))
  file = join(folder, 'owner')
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

/** Locks the file, reports it, and keeps the lock until its input ends. */
const owningProgram = `
  import { Ownership } from '@verdict/runtime'
  const file = process.argv[1]
  try {
    globalThis.ownership = new Ownership(file)
    console.log('owned')
    process.stdin.resume()
  } catch (error) {
    console.log(error.code)
  }
`

/** The same as an unprivileged user, since root may write to every file. */
const unprivilegedProgram = owningProgram.replace(
  'try {',
  'try {\n    if (process.getuid() === 0) process.setuid(65534)',
)

function run(program: string): ChildProcess & { stdout: NodeJS.ReadableStream; stderr: NodeJS.ReadableStream } {
  const args = [...startOptions, '--input-type=module', '--eval', program, file]
  return spawn(process.execPath, args, { cwd: join(import.meta.dirname, '..'), stdio: 'pipe' })
}

test('a second process cannot lock the file while the first lives, but can after that was killed', async () => {
  const owner = run(owningProgram)
  const stderr = text(owner.stderr)
  await once(owner.stdout, 'data')
  expect(() => new Ownership(file)).toThrow(OwnedElsewhereError)
  expect(() => new Ownership(file)).toThrow(`held by process ${owner.pid} on `)
  owner.kill('SIGKILL')
  await once(owner, 'exit')
  expect(await stderr).toBe('')
  new Ownership(file).release()
})

test('a second owner in the same process is refused until the first releases the lock, and a repeated release does nothing', () => {
  const first = new Ownership(file)
  expect(() => new Ownership(file)).toThrow(OwnedElsewhereError)
  expect(() => new Ownership(file)).toThrow(`held by process ${process.pid} on `)
  first.release()
  const second = new Ownership(file)
  first.release()
  expect(() => new Ownership(file)).toThrow(`held by process ${process.pid} on `)
  second.release()
})

test('an old note locks nothing, and none is left after a release', () => {
  writeFileSync(`${file}.txt`, 'process 1 on this host\n')
  new Ownership(file).release()
  expect(existsSync(`${file}.txt`)).toBe(false)
})

test.skipIf(process.platform === 'win32')(
  'a read-only file cannot be locked, because several processes could share it',
  async () => {
    writeFileSync(file, '')
    chmodSync(file, 0o444)
    chmodSync(folder, 0o777)
    const child = run(unprivilegedProgram)
    const line = once(child.stdout, 'data')
    expect(String((await line)[0])).toBe('EACCES\n')
    child.kill('SIGKILL')
  },
)

test('warnings of the process still work', () => {
  const warning = Object.getOwnPropertyDescriptor(process, 'emitWarning')
  new Ownership(file).release()
  expect(Object.getOwnPropertyDescriptor(process, 'emitWarning')).toEqual(warning)
})
