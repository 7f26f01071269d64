import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { SystemBackup } from '@verdict/cli'
import { expect } from 'vitest'
import type { PostgresServer } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { until } from '../../../infra/servers/until.ts'
import type { Transfer } from './load.ts'
import { at, type Name, names, type System } from './system.ts'
import { forgotten, table } from './table.ts'

const lsnOf = (name: string): string => `${name.toUpperCase()}_LSN`

async function recovery(system: System) {
  const archives = { orders: system.newFolder(), payments: system.newFolder() }
  const bases = { orders: join(system.newFolder(), 'data'), payments: join(system.newFolder(), 'data') }
  system.variables['PAYMENTS_BASE'] = bases.payments
  const recovered = new Map<Name, PostgresServer>()
  const each = (action: (name: Name) => Promise<unknown>) => Promise.all(names.map(action))
  const recoveredOf = (name: Name): PostgresServer => recovered.get(name) ?? expect.unreachable()
  await system.start((name) => ({ archive_mode: 'on', archive_command: `cp %p ${archives[name]}/%f` }))
  await each((name) =>
    system.shell('pg_basebackup --dbname "$URL" --pgdata "$DATA" --checkpoint fast --no-sync', {
      URL: system.bank(name).old.url,
      DATA: bases[name],
    }),
  )
  await system.load.seeSeveral('committed')
  const kept = new Set(system.load.transfers.map(({ name }) => name))
  let lastDiscarded = 0
  const steps = {
    async mark() {
      const databases = names.map((name) => `${name}=${name.toUpperCase()}_DATABASE_URL`)
      await system.verdict('backup', '--to', system.backupFolder, '--max-pause', '1000', '--database', ...databases)
      const { dumps } = JSON.parse(readFileSync(join(system.backupFolder, 'backup.json'), 'utf8')) as SystemBackup
      for (const { participants, lsn } of dumps) system.variables[lsnOf(participants.join())] = String(lsn)
    },
    async stopServices() {
      await system.load.seeSeveral('committed')
      await system.whileSettled(forgotten)
      await system.stopLoad()
      await each((name) => system.bank(name).service.terminate())
      await each(async (name) => {
        const { old } = system.bank(name)
        const [last] = await query<{ file: string }>(old, 'select pg_walfile_name(pg_switch_wal()) as file')
        const isArchived = 'select from pg_stat_archiver where last_archived_wal >= $1'
        await until(async () => (await query(old, isArchived, [last?.file])).length > 0)
      })
    },
    stopServers: () => each((name) => system.follow('recovery stop', { OLD_DATA: system.bank(name).old.data })),
    setPositions: () =>
      each((name) =>
        system.follow('recovery target', {
          NEW_DATA: bases[name],
          ARCHIVE: archives[name],
          LSN: system.variables[lsnOf(name)] ?? '',
        }),
      ),
    async startServers() {
      await each(async (name) => {
        const makeData = async (DATA: string) => void (await system.shell(`mv "${bases[name]}" "$DATA"`, { DATA }))
        const server = await system.startServer({ makeData })
        recovered.set(name, server)
        await until(async () => (await query(server, 'select where not pg_is_in_recovery()')).length > 0)
      })
    },
    rollBack: () => each((name) => system.follow('recovery roll back', { NEW_URL: at(recoveredOf(name), name).url })),
    async restoreGroup() {
      await system.stopReplica()
      rmSync(system.groupFolder, { recursive: true })
      await system.follow('system restore group')
      await system.startReplica()
    },
    moveOrders: () => {
      system.bank('orders').address.target = recoveredOf('orders')
    },
    movePayments: () => {
      system.bank('payments').address.target = recoveredOf('payments')
    },
    async startServices() {
      lastDiscarded = Math.max(...system.load.transfers.map(({ name }) => Number(name)))
      await system.startLoad()
      for (const name of names) await system.startService(name)
    },
  }
  return { steps, isDiscarded: ({ name }: Transfer) => !kept.has(name) && Number(name) <= lastDiscarded }
}

/** Saves the group, and takes the positions from a snapshot of the client. */
async function markWithSnapshot(system: System): Promise<void> {
  mkdirSync(system.backupFolder)
  await system.verdict('group', 'save', '--to', join(system.backupFolder, 'group'))
  const { value: marks } = await system.client.snapshot(names, async (s) => s.marks, { budgetMs: 60_000 })
  for (const name of names) system.variables[lsnOf(name)] = String(marks[name]?.['lsn'])
}

const markInDoubt = (system: System, mark: () => unknown): Promise<void> => system.whileInDoubt(mark)

table('a point-in-time recovery', recovery, [
  // It begins with a backup, which needs all services and their databases.
  { title: 'loses nothing with mishaps', mishaps: 'steps', instead: { mark: markInDoubt } },
  { title: 'to the positions of a backup balances the books' },
  { title: 'to the marks of a snapshot balances the books', instead: { mark: markWithSnapshot } },
  { title: 'rolls back a branch that was prepared at the snapshot', instead: { mark: markInDoubt } },
  {
    title: 'without the rollback refuses transfers until the branch that status names is decided (R38)',
    instead: { mark: markInDoubt, rollBack: forgotten },
    refuses: true,
    status: /restored and has no outcome for 1 transaction/,
    async repair(_, system) {
      const [id = ''] = /\bmain_\w+_teller_\w+/.exec(await system.verdict('group', 'reconcile', '--json')) ?? []
      const abort = () => system.verdict('txn', 'abort', id, '--by', 'ada', '--because', 'not committed', '--yes')
      // The command is refused for two minutes, in which the services may still report an outcome.
      await expect.poll(abort, { timeout: 180_000, interval: 5_000 }).toContain(id)
    },
  },
  { title: 'balances the books if the old servers still run', instead: { stopServers: forgotten } },
  {
    title: 'without a new address does not start that service',
    instead: { movePayments: forgotten },
    stopsWith: /ECONNRESET/,
    refuses: true,
    status: /payments service is not running/,
    repair: (steps, system) => {
      steps.movePayments()
      return system.startService('payments')
    },
  },
  {
    title: 'without a new address and with the old server running splits transfers, which Verdict cannot detect',
    instead: { stopServers: forgotten, movePayments: forgotten },
    splits: true,
  },
  {
    title: 'without the position of one server splits transfers, which Verdict cannot detect',
    instead: {
      async setPositions(system, setPositions) {
        await setPositions()
        await system.shell('sed -i /recovery_target/d "$PAYMENTS_BASE/postgresql.auto.conf"')
      },
    },
    splits: true,
  },
  { title: 'with the old group balances the books', instead: { restoreGroup: forgotten } },
])
