import { expect } from 'vitest'
import { query } from '../../../infra/servers/query.ts'
import { leaveStandbyBehind, startWithStandby } from './standby.ts'
import type { System } from './system.ts'
import { forgotten, table } from './table.ts'

async function failover(system: System) {
  const standby = await startWithStandby(system)
  const { old, address } = system.bank('payments')
  const steps = {
    async makeSynchronous() {
      await query(old, `alter system set synchronous_standby_names = '*'`)
      await query(old, 'select pg_reload_conf()')
    },
    check: () => system.check('failover check').then(() => system.load.seeSeveral('committed')),
    fence: () => old.kill(),
    promote: () => system.follow('promote'),
    moveAddress: () => {
      address.target = standby
    },
  }
  return { steps }
}

/** The service must not go on writing to the old primary through the sessions that it has open. */
async function expectOldPrimaryLeft(system: System): Promise<void> {
  const sessions = `select from pg_stat_activity where datname = 'payments' and state = 'idle'`
  system.load.start(system.client)
  await expect.poll(() => query(system.bank('payments').old, sessions), { timeout: 30_000 }).toEqual([])
  await system.load.seeSeveral('committed')
}

table('a failover', failover, [
  { title: 'loses nothing with mishaps', mishaps: 'all' },
  { title: 'to a synchronous standby loses nothing' },
  {
    title: 'commits a branch on the new primary that was prepared on the old one',
    instead: { fence: (system, fence) => system.whileInDoubt(fence) },
  },
  {
    title: 'has a check that finds asynchronous replication',
    instead: { makeSynchronous: forgotten },
    stopsWith: /prints f/,
  },
  {
    title: 'to an asynchronous standby loses what the standby lacks, and status names the hazards',
    instead: {
      makeSynchronous: forgotten,
      check: leaveStandbyBehind,
      fence: (system, fence) => system.whileSettled(fence),
    },
    splits: true,
    status: /payments service has lost its part/,
  },
  {
    title: 'without fencing loses nothing if replication is synchronous',
    instead: { fence: forgotten },
    finally: expectOldPrimaryLeft,
  },
  {
    title: 'without fencing loses commits if replication is asynchronous, and status names the hazards',
    instead: {
      makeSynchronous: forgotten,
      check: forgotten,
      fence: forgotten,
      promote: (system, promote) => promote().then(() => system.load.seeSeveral('committed')),
    },
    splits: true,
    status: /payments service has lost its part/,
    finally: expectOldPrimaryLeft,
  },
])
