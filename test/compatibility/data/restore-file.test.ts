// A later release may continue a restore that 0.10.0 has begun, and its servers start beside the file of a finished
// one. That file names the databases of one machine, so it cannot be recorded, and its format is written out here.

import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { SystemBackup } from '@verdict/cli'
import { expect, test, vi } from 'vitest'
import { postgresPrograms } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { refuseUnfinishedRestore } from '../../../packages/server/src/server/unfinished-restore.ts'
import { Shop } from './backed-up-shop.ts'
import { Recording } from './recording.ts'

const pgRestore = join(postgresPrograms(), 'pg_restore')
const recording = new Recording('0.10.0')
const { group, takenAt, dumps } = recording.readJson<SystemBackup>('backup/backup.json')
const run = '0123456789abcdef'

function stateAt(step: string, databases: Readonly<Record<string, unknown>>): object {
  return { backup: `${group} ${takenAt} n1`, run, databases, step }
}

function writeState(volume: string, state: object): void {
  mkdirSync(volume, { recursive: true })
  writeFileSync(join(volume, 'restore.json'), JSON.stringify(state))
}

async function identityOf(shop: Shop, database: string): Promise<string | undefined> {
  const text = `select system_identifier || '/' || oid as identity from pg_control_system(), pg_database
    where datname = current_database()`
  return (await query<{ identity: string }>(shop.database(database), text))[0]?.identity
}

/** The command refuses a clock that is behind the backup, as that of another machine may be. */
async function restore(shop: Shop, from: string): Promise<unknown> {
  using _clock = vi.spyOn(Date, 'now').mockReturnValue(Math.max(Date.now(), Date.parse(takenAt)))
  const databases = ['--database', 'orders=ORDERS_DATABASE_URL', 'payments=PAYMENTS_DATABASE_URL']
  return await shop.command('restore', 'n1', '--from', from, '--folder', shop.groupFolder, ...databases, '--yes')
}

test('a server without a store starts only if the restore of 0.10.0 in its volume has finished', () => {
  using volume = mkdtempDisposableSync(join(tmpdir(), 'verdict-restore-file-'))
  const startAt = (step: string) => (): void => {
    writeState(volume.path, stateAt(step, {}))
    refuseUnfinishedRestore(volume.path, 'n1')
  }
  expect(startAt('databases')).toThrow('has not finished')
  expect(startAt('group')).toThrow('has not finished')
  expect(startAt('done')).not.toThrow()
})

// The PostgreSQL from npm has no client programs.
test.skipIf(!existsSync(pgRestore))(
  'an interrupted restore of 0.10.0 continues, and writes the same format',
  async () => {
    using draft = mkdtempDisposableSync(join(tmpdir(), 'verdict-restore-file-'))
    await using shop = await Shop.start(draft.path)
    const from = join(draft.path, 'backup')
    recording.restoreFolder('backup', from)

    // Both dumps are loaded, but the file lists only the first. A schema marks the second.
    const into = ['--create', '--exit-on-error', '--dbname', shop.database('postgres').url]
    for (const { file } of dumps) await promisify(execFile)(pgRestore, [...into, join(from, file)])
    await query(shop.database('payments'), `create schema verdict_restore_${run}`)
    const orders = { 'orders.dump': await identityOf(shop, 'orders') }
    const both = { ...orders, 'payments.dump': await identityOf(shop, 'payments') }
    writeState(shop.groupFolder, stateAt('databases', orders))
    expect(await restore(shop, from)).toMatchObject({ hasChanged: true })
    expect(JSON.parse(readFileSync(join(shop.groupFolder, 'restore.json'), 'utf8'))).toEqual(stateAt('done', both))

    // The store exists, so only the last write of the file was missing.
    writeState(shop.groupFolder, stateAt('group', both))
    expect(await restore(shop, from)).toMatchObject({ hasChanged: false })
  },
)
