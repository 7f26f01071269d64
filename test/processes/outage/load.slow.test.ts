import { describe, test } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { isInstalled } from '../../../infra/servers/fixture.ts'
import { runOutageUnderLoad } from './outage-under-load.ts'

const commits = 25

for (const kind of ['PostgreSQL', 'MySQL', 'MariaDB'] as const) {
  describe.skipIf(!canRunServers() || !isInstalled(kind))(`R42: local work on ${kind} passes the audit`, () => {
    test('after the only server has stopped', () => runOutageUnderLoad(kind, ['a'], commits))
    test('after two of three servers have stopped', () => runOutageUnderLoad(kind, ['a', 'b', 'c'], commits))
  })
}
