import { postgresPrograms } from '../../../infra/servers/postgres.ts'
import { condaForgeCommands } from '../../../infra/servers/programs.ts'
import { query } from '../../../infra/servers/query.ts'
import { at, type System } from './system.ts'
import { forgotten, movedAway, table } from './table.ts'

// Upgrades from the installed version to PostgreSQL 18. Without micromamba, both clusters have the installed version.

async function upgrade(system: System) {
  const programs = condaForgeCommands('postgresql', '18') ?? postgresPrograms()
  await system.start()
  const { old, address, service } = system.bank('payments')
  // pg_upgrade starts the old server without the options of the test.
  await query(old, 'alter system set max_prepared_transactions = 256')
  const data = `${system.newFolder()}/data`
  Object.assign(system.variables, {
    OLD_URL: at(old, 'payments').url,
    OLD_DATA: old.data,
    OLD_BIN: postgresPrograms(),
    NEW_DATA: data,
    NEW_BIN: programs,
  })
  await system.shell(`
    LC_ALL=C "$OLD_BIN/pg_controldata" "$OLD_DATA" | grep -q 'checksum version: *0' && "$NEW_BIN/initdb" --help | grep -q no-data-checksums && sums=--no-data-checksums
    "$NEW_BIN/initdb" --pgdata "$NEW_DATA" --username postgres --auth trust --encoding UTF8 --locale C --no-sync $sums`)
  const steps = {
    stopService: () => service.terminate(),
    check: () => system.check('upgrade check'),
    upgrade: () => system.follow('upgrade run'),
    copySettings: () => system.follow('upgrade settings'),
    async startServer() {
      const setting = await system.shell('"$NEW_BIN/postgres" -D "$NEW_DATA" -C max_prepared_transactions')
      const makeData = async (TARGET: string) => void (await system.shell('mv "$NEW_DATA" "$TARGET"', { TARGET }))
      address.target = await system.startServer({ programs, makeData, maxPreparedTransactions: Number(setting) })
    },
    recordMove: () => system.follow('upgrade moved'),
    startService: () => system.startService('payments'),
  }
  return { steps }
}

table('pg_upgrade', upgrade, [
  { title: 'loses nothing with mishaps', mishaps: 'all' },
  { title: 'loses nothing' },
  {
    title: 'with a running service refuses transfers, and status names the other store',
    instead: { stopService: forgotten, upgrade: (system, run) => system.whileSettled(run) },
    refuses: true,
    status: movedAway,
    repair: (steps) => steps.stopService().then(steps.startService),
  },
  {
    title: 'refuses to run while a branch is prepared, which commits when the old server is back',
    instead: {
      stopService: (system) => system.whileInDoubt(() => system.bank('payments').service.kill()),
      check: forgotten,
      async upgrade(system, run) {
        try {
          await run()
        } finally {
          await system.bank('payments').old.restart()
          await system.startService('payments')
        }
      },
    },
    stopsWith: /contains prepared transactions/,
  },
  {
    title: 'without the settings does not start the service',
    instead: { copySettings: forgotten },
    stopsWith: /max_prepared_transactions/,
    refuses: true,
    status: /payments service is not running/,
  },
  {
    title: 'without `store moved` does not start the service',
    instead: { recordMove: forgotten },
    stopsWith: /other-store|store moved/,
    refuses: true,
    status: /payments.* does not start.*store moved/s,
    repair: (steps) => steps.recordMove().then(steps.startService),
  },
])
