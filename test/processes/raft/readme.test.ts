import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { startOptions } from '../../../infra/servers/process.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const program = join(import.meta.dirname, 'counter.ts')

test('the page of the log links to the replicated counter that is run here, in fewer than 40 lines', () => {
  const page = readFileSync(join(root, 'packages', 'raft', 'README.md'), 'utf8')
  const checked = readFileSync(program, 'utf8')
  expect(page).toContain('(../../test/processes/raft/counter.ts)')
  expect(checked.trimEnd().split('\n').length).toBeLessThan(40)
})

test('the replicated counter applies all proposals, and reads their sum', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'verdict-counter-'))
  await using nats = await startNats()
  try {
    const run = promisify(execFile)(process.execPath, [...startOptions, program], {
      cwd: folder,
      env: { ...process.env, NATS_URL: nats.url },
    })
    expect((await run).stdout).toBe('1\n3\n42\n42\n')
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})
