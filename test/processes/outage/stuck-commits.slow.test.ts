// A commit that stays stuck stops the transactions of its service (rule R38). So each cause must end by itself, or the
// error and `verdict status` must lead to one command. test/simulation/attacks/visibility.test.ts has further causes.
import { postgres } from '@verdict/postgres'
import { makeId, makeIncarnation, parseId, participantName, transactionId } from '@verdict/protocol'
import type { RunningService } from 'verdict'
import { describe, expect, test } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { until } from '../../../infra/servers/until.ts'
import { verdict as command } from '../../../infra/servers/verdict.ts'
import { makeNote } from '../../../packages/participant/test/make-note.ts'
import { makeTestIncarnation } from '../../../packages/testing/src/test-groups.ts'
import { isInstalled, type Kind, type Services, Shop } from './shop.ts'

const secondPhase = /commit prepared|xa commit '[^']*'(?! one phase)/i
const signature = ['--by', 'alice', '--because', 'a test', '--yes']

async function start(end: AsyncDisposableStack, kind: Kind = 'PostgreSQL') {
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
  })

  test.for([
    ['a copy in staging, or a reset of verdict dev', makeIncarnation(Buffer.alloc(8, 7))],
    ['a killed test', makeTestIncarnation()],
  ] as const)('of another group, as after %s, ends with the command that the status names', async ([, incarnation]) => {
    await using end = new AsyncDisposableStack()
    const { shop, verdict, operate, status } = await start(end)
    await verdict.transaction((tx) => shop.order(tx, 1))
    const resource = postgres({ connectionString: shop.orders.url })
    await resource.start({ participant: participantName('orders') })
    const branch = await resource.open({ lockTimeoutMs: 1_000 })
    await branch.session.sql.query('insert into entry values (2, 0)')
    const id = makeId({ ...parseId(transactionId(verdict.newId())), incarnation, mark: 'once' }, new Uint8Array(12))
    expect(await branch.prepare({ ...makeNote(), id })).toMatchObject({ kind: 'prepared' })
    await resource.stop()

    expect(await countEntries(shop, verdict)).toMatch(/of another group.*run `verdict status`/)
    await expect.poll(status).toContain('verdict group reconcile --apply')
    await operate('group', 'reconcile', '--apply', '--abort-unapplied', ...signature)
    expect(await countEntries(shop, verdict)).toBe(1)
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
