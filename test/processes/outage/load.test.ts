import { test } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { runOutageUnderLoad } from './outage-under-load.ts'

test.skipIf(!canRunServers())('R42: local work continues beside a branch in doubt, and passes the audit', () =>
  runOutageUnderLoad('PostgreSQL', ['a'], 5),
)
