// A commit that stays stuck stops the transactions of its service (rule R38). So each cause must end by itself, or the
// error and `verdict status` must lead to one command. test/simulation/attacks/visibility.test.ts has further causes.

import { mysql } from '@verdict/mysql'
import type { Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { makeId, makeIncarnation, parseId, participantName, type TransactionId, transactionId } from '@verdict/protocol'
import type { RunningService } from 'verdict'
import { describe, expect, test } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { type DatabaseKind, isInstalled } from '../../../infra/servers/fixture.ts'
import { until } from '../../../infra/servers/until.ts'
import { verdict as command } from '../../../infra/servers/verdict.ts'
import { makeNote } from '../../../packages/participant/test/make-note.ts'
import { makeTestIncarnation } from '../../../packages/testing/src/test-groups.ts'
import { type Services, Shop } from './shop.ts'

const secondPhase = /commit prepared|xa commit '[^']*'(?! one phase)/i
const signature = ['--by', 'alice', '--because', 'a test', '--yes']

async function start(end: AsyncDisposableStack, kind: DatabaseKind = 'PostgreSQL') {
  const shop = await Shop.start(end, kind)
  const verdict = await shop.startOrders()
  const servers = await shop.cluster.addressFor('alice', '--role', 'operator')
  const operate = (...args: string[]): Promise<string> => command({ VERDICT_NATS_URL: servers }, ...args)
  // The command fails while it has a finding.
  const status = (): Promise<string> => operate('status').catch(String)
  return { shop, verdict, operate, status }
}

/** Returns the number of entries that a transaction finds, or the message of its retryable error. */
function countEntries(shop: Shop, verdict: RunningService<Services>): Promise<number | string> {
  return verdict
    .transaction(() => shop.orders.own.query('select id from entry'))
    .then(
      ({ value }) => value?.length ?? NaN,
      (error) => {
        expect(error).toMatchObject({ reason: { code: 'lock-timeout', retryable: true } })
        return String(error)
      },
    )
}

async function leavePrepared(kind: DatabaseKind, url: string, id: TransactionId): Promise<void> {
  const resource: Resource<{ readonly sql: { query(text: string): Promise<unknown> } }> =
    kind === 'PostgreSQL' ? postgres({ connectionString: url }) : mysql({ uri: url })
  await resource.start({ participant: participantName('orders') })
  const branch = await resource.open({ lockTimeoutMs: 1_000 })
  await branch.session.sql.query('insert into entry values (2, 0)')
  expect(await branch.prepare({ ...makeNote(), id })).toMatchObject({ kind: 'prepared' })
  await resource.stop()
}

describe.skipIf(!canRunServers())('R38: a stuck commit', () => {
  describe.for((['PostgreSQL', 'MySQL', 'MariaDB'] as const).filter(isInstalled))('on %s', (kind) => {
    test('on a slow disk only delays the next transaction', async () => {
      await using end = new AsyncDisposableStack()
      const { shop, verdict } = await start(end, kind)
      shop.orders.proxy.commitDelayMs = 1_500
      await verdict.transaction((tx) => shop.order(tx, 1), { wait: 'decided' })
      expect(await countEntries(shop, verdict)).toBe(1)
    })

    // MariaDB keeps a prepared branch in its session, so there the hung connection also holds the XA session.
    test('on a hung connection ends by itself', { timeout: 180_000 }, async () => {
      await using end = new AsyncDisposableStack()
      const { shop, verdict } = await start(end, kind)
      const hung = Promise.withResolvers<'cut'>()
      end.defer(() => hung.resolve('cut'))
      const trap = shop.orders.proxy.before(secondPhase, () => hung.promise)
      await verdict.transaction((tx) => shop.order(tx, 1), { wait: 'decided' })
      await until(() => trap.isHit)
      trap[Symbol.dispose]()
      const hasEnded = async (): Promise<boolean> => {
        const found = await countEntries(shop, verdict)
        expect(found).toBeOneOf([1, expect.stringContaining('run `verdict status`')])
        return found === 1
      }
      await until(hasEnded, 120_000)
    })

    // A copy in staging and a reset of `verdict dev` leave the same: a branch of another group with the same name.
    test('of another group, or of a killed test, ends with the statement that the status names', {
      timeout: 180_000,
    }, async () => {
      await using end = new AsyncDisposableStack()
      const { shop, verdict, status } = await start(end, kind)
      await verdict.transaction((tx) => shop.order(tx, 1))
      const incarnations = [makeIncarnation(Buffer.alloc(8, 7)), makeTestIncarnation()]
      for (const incarnation of incarnations) {
        const parts = { ...parseId(transactionId(verdict.newId())), incarnation, mark: 'once' } as const
        await leavePrepared(kind, shop.orders.url, makeId(parts, new Uint8Array(12)))
      }
      for (const _ of incarnations) {
        expect(await countEntries(shop, verdict)).toMatch(/of another group.*run `verdict status`/)
        const prepared = await shop.prepared('orders')
        const findStatement = async (): Promise<string | undefined> => {
          const [statement, name = ''] = /(?:ROLLBACK PREPARED|XA ROLLBACK) '([^']+)'/.exec(await status()) ?? []
          return prepared.includes(name) ? statement : undefined
        }
        await shop.orders.outside.query(await until(findStatement, 120_000))
      }
      expect(await countEntries(shop, verdict)).toBe(1)
    })
  })

  test('R39: holds a job, which the status explains, until its service is retired', async () => {
    await using end = new AsyncDisposableStack()
    const { shop, verdict, operate, status } = await start(end)
    const released = Promise.withResolvers<'send'>()
    end.defer(() => released.resolve('send'))
    end.use(shop.stock.proxy.before(secondPhase, () => released.promise))
    await verdict.transaction(async (tx) => {
      await shop.order(tx, 1)
      tx.after('orders').record(2)
    })
    await expect.poll(status).toContain('A deferred call of orders waits until stock has applied the commit')
    expect(await shop.ids('orders', 'record')).toEqual([])
    await operate('service', 'retire', 'stock', ...signature)
    await expect.poll(() => shop.ids('orders', 'record')).toEqual([2])
  })
})
