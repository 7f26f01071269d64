import { expect, test } from 'vitest'
import { faultInVersion } from '../src/server/server-kind.ts'
import { obstacleIn, weaknessesIn } from '../src/server/server-settings.ts'

const sound = {
  binlog_format: 'ROW',
  innodb_doublewrite: 'ON',
  innodb_flush_log_at_trx_commit: '1',
  log_bin: 'ON',
  max_connections: '151',
  read_only: 'OFF',
  sync_binlog: '1',
  xa_detach_on_prepare: 'ON',
}

const variables = (changed: Readonly<Record<string, string>>): ReadonlyMap<string, string> =>
  new Map(Object.entries({ ...sound, ...changed }))

test('a sound server has no fault', () => {
  for (const kind of ['MySQL', 'MariaDB'] as const) {
    expect([obstacleIn(kind, variables({})), weaknessesIn(kind, variables({}))]).toEqual([undefined, []])
    expect(weaknessesIn(kind, variables({ log_bin: 'OFF', sync_binlog: '0' }))).toEqual([])
  }
})

test.each([
  ['MySQL', { innodb_flush_log_at_trx_commit: '2' }, 'SET PERSIST innodb_flush_log_at_trx_commit = 1'],
  ['MariaDB', { sync_binlog: '0' }, 'SET GLOBAL sync_binlog = 1'],
  ['MySQL', { innodb_doublewrite: 'OFF' }, 'Restart the server with this setting on'],
  ['MariaDB', { binlog_format: 'STATEMENT' }, 'SET GLOBAL binlog_format = ROW'],
] as const)('%s with %o is weak, and the error names the fix', (kind, changed, cure) => {
  expect(weaknessesIn(kind, variables(changed))).toEqual([
    { what: expect.stringMatching(/expected/), cure: expect.stringContaining(cure) },
  ])
})

test("durability 'trust-storage' waives only innodb_doublewrite", () => {
  const settings = variables({ innodb_doublewrite: 'OFF', innodb_flush_log_at_trx_commit: '2', sync_binlog: '0' })
  expect(weaknessesIn('MySQL', settings).at(-1)?.cure).toContain("durability: 'trust-storage'")
  const names = weaknessesIn('MySQL', settings, 'trust-storage').map(({ what }) => what.split(' ')[0])
  expect(names).toEqual(['innodb_flush_log_at_trx_commit', 'sync_binlog'])
})

test.each([
  ['MySQL', { xa_detach_on_prepare: 'OFF' }, 'SET PERSIST xa_detach_on_prepare = ON'],
  ['MySQL', { read_only: 'ON' }, 'It is a replica'],
  ['MariaDB', { read_only: 'NO_LOCK' }, 'It is a replica'],
  ['MariaDB', { wsrep_on: 'ON' }, 'It is a node of a Galera cluster'],
] as const)('%s with %o cannot be used at all', (kind, changed, why) => {
  expect(Object.values(obstacleIn(kind, variables(changed)) ?? {}).join(' ')).toContain(why)
})

test.each([
  ['8.0.29', '8.0.30'],
  ['5.7.44-log', '8.0.30'],
  ['10.6.18-MariaDB', '10.11.0'],
])('version %s is too old', (version, oldest) => {
  expect(faultInVersion(version)).toContain(`expected ${oldest} or later`)
})

test.each(['8.0.30', '8.4.2', '9.6.0', '10.11.18-MariaDB-log', '11.8.9-MariaDB'])(
  'version %s is new enough',
  (version) => {
    expect(faultInVersion(version)).toBeUndefined()
  },
)
