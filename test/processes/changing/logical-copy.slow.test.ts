import { query } from '../../../infra/servers/query.ts'
import { until } from '../../../infra/servers/until.ts'
import { at, type System } from './system.ts'
import { forgotten, movedAway, table } from './table.ts'

async function logicalCopy(system: System) {
  await system.start(() => ({ wal_level: 'logical' }))
  const { old, address, service } = system.bank('payments')
  // Between two starts of a replication worker, the server waits for this interval.
  const copy = await system.startServer({ settings: { wal_retrieve_retry_interval: '100ms' } })
  await query(copy, 'create database payments')
  // With these rows, a sequence that starts again produces duplicate keys for longer than the test runs.
  await query(at(old, 'payments'), `insert into entry select 'earlier', 0 from generate_series(1, 10000)`)
  Object.assign(system.variables, { OLD_URL: at(old, 'payments').url, NEW_URL: at(copy, 'payments').url })
  const isCopying = `select from pg_subscription_rel where srsubstate <> 'r'`
  const steps = {
    async copy() {
      await system.follow('logical copy')
      await until(async () => (await query(at(copy, 'payments'), isCopying)).length === 0)
      await system.load.seeSeveral('committed')
    },
    makeReadOnly: () => system.follow('logical read-only').then(() => system.load.seeSeveral('failed')),
    async stopService() {
      await until(async () => (await query(old, 'select from pg_prepared_xacts')).length === 0)
      await service.terminate()
    },
    check: () => system.check('logical check'),
    detach: () => system.follow('logical detach'),
    moveAddress: () => {
      address.target = copy
    },
    recordMove: () => system.follow('logical moved'),
    startService: () => system.startService('payments'),
  }
  return { steps }
}

const killInDoubt = (system: System): Promise<void> => system.whileInDoubt(() => system.bank('payments').service.kill())

table('a blue-green switch', logicalCopy, [
  {
    title: 'loses nothing with mishaps',
    mishaps: 'all',
    instead: { startService: (system, start) => start().then(() => system.follow('logical moved')) },
  },
  { title: 'loses nothing' },
  { title: 'loses nothing if the old database stays writable', instead: { makeReadOnly: forgotten } },
  {
    title: 'with a running service refuses transfers, and status names the other store',
    instead: { stopService: forgotten },
    refuses: true,
    status: movedAway,
    repair: (steps) => steps.stopService().then(steps.startService),
  },
  {
    title:
      'with a running service and a writable old database loses the last commits, and status names the other store',
    instead: {
      makeReadOnly: forgotten,
      stopService: forgotten,
      detach: (system, detach) => detach().then(() => system.load.seeSeveral('committed')),
    },
    refuses: true,
    splits: true,
    status: movedAway,
  },
  {
    title: 'without the check loses a prepared branch, and status names the hazard',
    instead: { makeReadOnly: killInDoubt, stopService: forgotten, check: forgotten },
    splits: true,
    status: /payments service has lost its part of a committed transaction/,
  },
  {
    title: 'without the check loses what the copy lacks, which Verdict cannot detect',
    instead: {
      async copy(system, copy) {
        await copy()
        await system.shell('psql "$NEW_URL" -c "alter subscription switch disable"')
        await system.load.seeSeveral('committed')
      },
      check: forgotten,
    },
    splits: true,
  },
  {
    title: 'without the sequences refuses transfers, and status names the duplicate key',
    instead: { detach: forgotten },
    refuses: true,
    status: /duplicate key|23505/,
    repair: (steps) => steps.detach(),
  },
  {
    title: 'without the new address does not start the service',
    instead: { moveAddress: forgotten },
    stopsWith: /read-only|other-store/,
    refuses: true,
    status: /payments.* does not start.*declared as left/,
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
