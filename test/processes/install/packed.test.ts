import { expect, test } from 'vitest'
import { newProject, packAll } from './new-project.ts'
import { statusOfNewReplica } from './start-replica.ts'

// install.slow.test.ts tries other installers, test runners and missing packages.
test('the packed file installs with npm, commits a transaction and starts a replica', async () => {
  using packed = packAll()
  using user = newProject()
  await user.run('npm', 'install', '--no-audit', '--no-fund', `${packed.tarballs.get('verdict')}`, 'zod')
  expect(await user.run('node', 'first.mts')).toBe('[ 30, 70 ]\n')
  const status = await statusOfNewReplica(user, process.execPath)
  expect(status).toMatchObject({ group: expect.stringContaining('main'), leader: 'n1' })
}, 600_000)
