import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'

const main = join(import.meta.dirname, '..', 'src', 'main.ts')

test('a reader that closes its pipe, as `head` does, ends the command without an error', async () => {
  const child = spawn(process.execPath, [...startOptions, main, '--help'], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  child.stdout.destroy()
  const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'exit')])
  expect({ stderr, code }).toEqual({ stderr: '', code: 0 })
})
