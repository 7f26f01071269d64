import { expect, test } from 'vitest'
import { newProject, packAll } from './new-project.ts'
import { statusOfNewReplica } from './start-replica.ts'

// install.slow.test.ts tries other installers, test runners and missing packages.
test('the packed file installs with npm, loads little, commits a transaction and starts a replica', async () => {
  using packed = packAll()
  using user = newProject()
  await user.run('npm', 'install', '--no-audit', '--no-fund', `${packed.tarballs.get('verdict')}`, 'zod')
  const loaded = JSON.parse(await user.run('node', 'loaded.cjs')) as Record<'packages' | 'sources', string[]>
  expect(new Set(loaded.packages)).toEqual(new Set(['verdict', '@nats-io', '@opentelemetry', 'croner', 'tweetnacl']))
  expect(loaded.sources.filter((file) => file.includes('/locales/'))).toEqual([expect.stringContaining('/en.js')])
  const unused = /packages\/(admin|broker|cli|coordinator|http|lmdb|mysql|nestjs|postgres|raft|server|testing)\//
  expect(loaded.sources.filter((file) => unused.test(file))).toEqual([])
  expect(await user.run('node', 'first.mts')).toBe('[ 30, 70 ]\n')
  const status = await statusOfNewReplica(user, process.execPath)
  expect(status).toMatchObject({ group: expect.stringContaining('main'), leader: 'n1' })
}, 600_000)
