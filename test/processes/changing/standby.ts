import type { PostgresServer } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { until } from '../../../infra/servers/until.ts'
import { at, type System } from './system.ts'

/** Starts the system, and a standby that follows the server of `payments` asynchronously. */
export async function startWithStandby(system: System): Promise<PostgresServer> {
  await system.start()
  const { old } = system.bank('payments')
  Object.assign(system.variables, { OLD_URL: at(old, 'payments').url, OLD_DATA: old.data })
  const copy =
    'pg_basebackup --dbname "$OLD_URL" --pgdata "$NEW_DATA" --write-recovery-conf --checkpoint fast --no-sync'
  const standby = await system.startServer({
    makeData: async (NEW_DATA) => void (await system.shell(copy, { NEW_DATA })),
  })
  system.variables['NEW_URL'] = at(standby, 'payments').url
  await until(async () => (await query(old, `select from pg_stat_replication where state = 'streaming'`)).length > 0)
  return standby
}

/** Disconnects the standby, and lets transfers commit that it does not receive. */
export async function leaveStandbyBehind(system: System): Promise<void> {
  await system.shell(`psql "$NEW_URL" -c "alter system set primary_conninfo = ''" -c "select pg_reload_conf()"`)
  await until(async () => (await query(system.bank('payments').old, 'select from pg_stat_replication')).length === 0)
  await system.load.seeSeveral('committed')
}

/** Starts the system, and returns the steps of a switchover. */
export async function switchover(system: System) {
  const standby = await startWithStandby(system)
  const steps = {
    stop: () => system.follow('switchover stop'),
    check: () => system.check('switchover check'),
    promote: () => system.follow('promote'),
    moveAddress: () => {
      system.bank('payments').address.target = standby
    },
  }
  return { steps }
}
