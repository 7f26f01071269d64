import { spawn } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { ended, Guard, startOptions } from '../../../infra/servers/process.ts'
import { Load } from './load.ts'
import { OperatedCluster } from './operated-cluster.ts'

const patience = { timeout: 60_000, interval: 20 }
const timeout = 180_000 // processes beside others
const cli = join(import.meta.dirname, '..', '..', '..', 'packages/cli/src/main.ts')

test('a save that hangs, and is killed, lets no store grow by more than it copies, and leaves nothing there', {
  timeout,
}, async () => {
  await using site = await OperatedCluster.begin(['n1'])
  await using load = await Load.start(site.place, 0)
  const folder = join(site.folder, 'n1')
  const bytesOf = (store: string): number => statSync(join(store, 'data.mdb')).size
  const copies = (): readonly string[] => readdirSync(folder).filter((name) => /^(copy|snapshot)-/.test(name))
  const more = async (commits: number): Promise<void> => {
    const before = load.committed
    await vi.waitFor(() => expect(load.committed).toBeGreaterThan(before + commits), patience)
  }
  await more(50)
  const args = ['--to', join(site.folder, 'backup'), '--data-folder', folder]
  const saving = spawn(
    process.execPath,
    [...startOptions, cli, 'group', 'save', ...args, '--group-file', join(site.folder, 'manifest.json')],
    { stdio: 'ignore' },
  )
  const guard = new Guard('KILL')
  guard.watch(saving)
  // From here on it waits for the copy.
  await vi.waitFor(() => expect(readdirSync(folder).some((name) => name.startsWith('request-'))).toBe(true), patience)
  saving.kill('SIGSTOP')
  await vi.waitFor(() => expect(copies().some((name) => name.endsWith('.done'))).toBe(true), patience)
  await more(500)
  saving.kill('SIGKILL')
  await ended(saving)
  guard.release()
  await vi.waitFor(() => expect(copies()).toEqual([]), patience)
  // A copy has no free pages.
  await site.command('group', 'save', ...args, '--group-file', join(site.folder, 'manifest.json'))
  expect(bytesOf(folder)).toBeLessThan(2 * bytesOf(join(site.folder, 'backup', 'store')))
  expect(load.failures).toEqual([])
})
