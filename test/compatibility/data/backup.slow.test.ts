// Restores the recorded backup of each release by the steps of docs/operate/backup-and-restore.md.

import { execFile } from 'node:child_process'
import { existsSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { GroupStatus, SystemBackup } from '@verdict/cli'
import { expect, test, vi } from 'vitest'
import { postgresPrograms } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { confirmed, databases, type RecordedShop, Shop, transfer } from './backed-up-shop.ts'
import { Recording } from './recording.ts'

const pgRestore = join(postgresPrograms(), 'pg_restore')
const recordings = Recording.all().filter((each) => each.has('backup'))

async function idsIn(shop: Shop, database: string, table: string): Promise<number[]> {
  return (await query<{ id: number }>(shop.database(database), `select id from ${table} order by id`)).map(
    ({ id }) => id,
  )
}

/** Restores the group. The command refuses a clock that is behind the backup, as that of another machine may be. */
async function restoreGroup(shop: Shop, from: string, { takenAt }: SystemBackup): Promise<unknown> {
  using _clock = vi.spyOn(Date, 'now').mockReturnValue(Math.max(Date.now(), Date.parse(takenAt)))
  return await shop.command('group', 'restore', 'n1', '--from', from, '--folder', shop.groupFolder, '--yes')
}

test('at least one backup is recorded', () => {
  expect(recordings).not.toEqual([])
})

// The PostgreSQL from npm has no client programs.
test.skipIf(!existsSync(pgRestore)).each(recordings)(
  'a backup of $version restores its data, outcomes, settings and waiting calls, and accepts new transactions',
  async (recording) => {
    const recorded = recording.readJson<RecordedShop>('shop.json')
    const backup = recording.readJson<SystemBackup>('backup/backup.json')
    using draft = mkdtempDisposableSync(join(tmpdir(), 'verdict-recorded-backup-'))
    await using shop = await Shop.start(draft.path)
    const folder = join(draft.path, 'backup')
    recording.restoreFolder('backup', folder)
    recording.restoreFolder('stock-backup', shop.stockFolder)

    const into = ['--create', '--exit-on-error', '--dbname', shop.database('postgres').url]
    for (const { file } of backup.dumps) await promisify(execFile)(pgRestore, [...into, join(folder, file)])
    const { group, lastDecision } = backup
    expect(await restoreGroup(shop, join(folder, 'group'), backup)).toMatchObject({ group, lastDecision })
    await shop.startReplica()
    for (const name of [...backup.dumps.flatMap(({ participants }) => participants), 'stock'])
      await shop.command('store', 'moved', name, ...confirmed)
    // Skips the delay of the waiting call.
    await query(shop.database('orders'), 'update verdict.call set due = now(), at = null')
    const { verdict, stock } = await shop.startServices()

    expect(await verdict.look(recorded.id)).toMatchObject({ outcome: 'committed' })
    expect(await verdict.setting('rate').get()).toMatchObject({ value: recorded.rate })
    const { services } = await shop.command<GroupStatus>('status')
    expect(services).toContainEqual(expect.objectContaining({ name: recorded.retired, health: 'retired' }))

    await transfer(verdict, 100)
    const transfers = [...recorded.transfers, 100]
    for (const [table, database] of Object.entries(databases))
      await expect.poll(() => idsIn(shop, database, table)).toEqual(transfers)
    await expect.poll(() => transfers.map((number) => stock.read(`transfer/${number}`))).toEqual(transfers)
    await expect.poll(() => query(shop.database('orders'), 'select from verdict.call')).toEqual([])
    expect(await idsIn(shop, 'orders', 'mailed')).toEqual([recorded.unmailed])
    expect(await shop.command('group', 'reconcile')).toMatchObject({ unaccounted: [] })
  },
)
