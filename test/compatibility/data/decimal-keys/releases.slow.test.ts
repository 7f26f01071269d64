/** A request whose value has decimals and its repeat reach different releases. Each step is a new process. */
import { execFile } from 'node:child_process'
import { cpSync, mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startDatabase } from '../../../../infra/servers/fixture.ts'
import { checkOutSources, commits, hasCommit } from '../released-sources.ts'
import { withDecimals, withJson } from './application.ts'

const root = join(import.meta.dirname, '../../../..')
const commit = commits['0.13.0']

test.skipIf(!hasCommit(commit))('0.13.0 and this release replay each other, with the JSON of decimals', async () => {
  await using end = new AsyncDisposableStack()
  const { url } = await startDatabase(end, {})
  const folder = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-decimals-'))).path
  checkOutSources(commit, folder)
  // With this manifest, the name `verdict` leads to the sources in the folder.
  cpSync(join(root, 'package.json'), join(folder, 'package.json'))
  const [old, ours] = [join(folder, 'program'), import.meta.dirname]
  cpSync(ours, old, { recursive: true })
  symlinkSync(join(root, 'test/node_modules'), join(old, 'node_modules'))
  async function send(home: string, ...keys: string[]): Promise<unknown> {
    const args = ['--conditions=@verdict/source', join(home, 'send.ts'), url, ...keys]
    return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout)
  }

  expect(await send(ours, 'new')).toEqual({ bodies: [withDecimals], runs: 1 })
  expect(await send(old, 'new', 'old')).toEqual({ bodies: [withJson, withDecimals], runs: 1 })
  expect(await send(ours, 'new', 'old')).toEqual({ bodies: [withDecimals, withJson], runs: 0 })
})
