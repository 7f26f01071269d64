import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemRandom } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { restoreReplica } from '../src/commands/backup.ts'

test.each([
  ['{ "version": 2 }', 'has version 2, but this release reads backups up to version 1'],
  ['\uFEFF{ "version": 2 }', 'has version 2'],
  ['{ "vers', 'backup.json cannot be read'],
])('a restore refuses a backup whose backup.json is %s', async (text, message) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-backup-version-'))
  writeFileSync(join(folder.path, 'backup.json'), text)
  const target = { name: 'n1', folder: join(folder.path, 'restored') }
  const restoring = restoreReplica(join(folder.path, 'group'), target, { random: systemRandom, wallMs: Date.now })
  await expect(restoring).rejects.toThrow(message)
})
