import { join } from 'node:path'
import type { Contract } from '@verdict/client'
import { query } from '../../../infra/servers/query.ts'
import { comesTrue } from '../../../infra/servers/until.ts'
import { confirmed, mailTomorrow, type RecordedShop, Shop, transfer } from './backed-up-shop.ts'
import type { Recording } from './recording.ts'

/**
 * Records what `verdict backup` writes for a running system, and the backup of the system's LMDB store. `draft` is a
 * temporary folder.
 */
export async function recordBackup(recording: Recording, draft: string): Promise<void> {
  await using shop = await Shop.start(draft)
  for (const name of ['orders', 'payments']) await query(shop.database('postgres'), `create database ${name}`)
  await query(shop.database('orders'), 'create table orders (id int); create table mailed (id int)')
  await query(shop.database('payments'), 'create table payments (id int); create table ledger (id int)')
  await shop.command('group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', shop.groupFolder)
  await shop.startReplica()
  const { verdict } = await shop.startServices()

  const id = await transfer(verdict, 1)
  const recorded: RecordedShop = { transfers: [1, 2, 3], id, unmailed: 2, rate: 7, retired: 'coupons' }
  for (const number of recorded.transfers.slice(1)) await transfer(verdict, number)
  await mailTomorrow(verdict, recorded.unmailed)
  await verdict.setting('rate').set(recorded.rate)
  await shop.serveBriefly(recorded.retired)
  await shop.command('service', 'retire', recorded.retired, ...confirmed)

  // A replica writes its applied state to disk with a delay, and a new one cannot be saved until then.
  await comesTrue(() => shop.command('group', 'save', '--to', join(draft, 'first-save')).then(Boolean, () => false))

  // Nothing commits between the two backups, so they fit together.
  const [system, stock] = [join(draft, 'backup'), join(draft, 'stock-backup')]
  const pairs = ['orders=ORDERS_DATABASE_URL', 'payments=PAYMENTS_DATABASE_URL', 'ledger=PAYMENTS_DATABASE_URL']
  await shop.command('backup', '--to', system, '--exclude', 'stock', '--database', ...pairs)
  await verdict.snapshot(['stock'], (s) =>
    s.on<Contract<{ backup(folder: string): Promise<void> }>>('stock').backup(stock),
  )
  recording.writeFolder('backup', system)
  recording.writeFolder('stock-backup', stock)
  recording.writeJson('shop.json', recorded)
}
