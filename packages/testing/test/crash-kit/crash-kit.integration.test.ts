import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect, createServer } from 'node:net'
import { defineParticipant } from '@verdict/participant'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { crashAtEveryPoint, crashKits } from '../../../../test/crash-points/crash-kits.ts'
import { crashTest, memoryDatabase, memoryResource } from '../../src/index.ts'
import { type Debiting, onAnotherConnection, rightly, tryBank } from './bank.ts'

describe.each(crashKits)('$name', ({ kit }) => {
  test('a connection that an operation opens is reported, even if it has no effect', async () => {
    const server = createServer((socket) => socket.end())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address() as AddressInfo
    const report = await tryBank(kit, () => async (input, context, database) => {
      await once(connect(port, '127.0.0.1').resume(), 'close')
      return rightly(input, context, database)
    })
    expect(report.faults.map(({ sentence }) => sentence)).toEqual([
      "'debit' starts a separate connection while it runs. An abort does not undo its effects, and every retry repeats them.",
    ])
    server.close()
  })

  test('a request is reported with its host', async () => {
    const server = createHttpServer((_, response) => response.end('{}'))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const report = await tryBank(kit, () => async (input, context, database) => {
      await (await fetch(url)).json()
      return rightly(input, context, database)
    })
    expect(report.faults.map(({ sentence }) => sentence)).toEqual([
      `'debit' starts a request to ${url} while it runs. An abort does not undo its effects, and every retry repeats them.`,
    ])
    server.close()
  })

  describe('an operation that clients defer', () => {
    /** Tries an operation that writes its result, and sends a request under its key. */
    async function tryMailer(isOnce: boolean) {
      const keys: string[] = []
      const server = createHttpServer(({ headers }, response) => {
        keys.push(String(headers['idempotency-key']))
        response.end('{}')
      })
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
      let database = memoryDatabase()
      const define = () => {
        const life = database
        return defineParticipant({
          name: 'mailer',
          resource: memoryResource(life),
          operations: {
            async send(to: string, { table, key }) {
              await (await fetch(url, { headers: { 'idempotency-key': key } })).json()
              if (isOnce) await table.add(`sent to ${to}`, 1)
              else await onAnotherConnection(life, `sent to ${to}`, 1)
            },
          },
        })
      }
      const report = await kit({
        define,
        deferred: true,
        call: { operation: 'send', input: 'anna' },
        reset() {
          database = memoryDatabase()
        },
        state: () => database.values(),
      })
      server.close()
      return { report, keys, url }
    }

    test('takes effect once, and repeats its requests under the same key', async () => {
      const { report, keys, url } = await tryMailer(true)
      report.assert()
      const again = `; again, under the same key: a request to ${url}`
      expect(report.lines.map(({ point }) => point)).toEqual(
        kit === crashTest
          ? [
              'deferred, no crash',
              `crash after the operation, before its commit${again}`,
              `statement 1 fails (add sent to anna), and the call is retried${again}`,
            ]
          : [
              'deferred, no crash',
              'crash before the operation',
              `crash in the operation, after statement 1 (add sent to anna)${again}`,
              `crash after the operation, before its commit${again}`,
              `crash in the commit, before it is durable${again}`,
              'crash in the commit, once it is durable',
              `statement 1 fails (add sent to anna), and the call is retried${again}`,
              'forwarded by another service, crash before the outcome',
              'forwarded by another service, crash on the outcome, once it is applied',
              `forwarded by another service, crash after the operation, before its commit${again}`,
              'forwarded by another service, crash in the commit, once it is durable',
            ],
      )
      expect(new Set(keys).size).toBeLessThan(keys.length)
    })

    test('receives the refusal of the call that it compensates, in each attempt', async () => {
      let database = memoryDatabase()
      const report = await kit({
        define: () =>
          defineParticipant({
            name: 'orders',
            resource: memoryResource(database),
            operations: {
              cancel: (order: string, { table, refusal }) =>
                table.put(order, `${refusal?.code} by ${refusal?.participant} for ${refusal?.deferredBy}`),
            },
          }),
        refusal: 'declined',
        refusedCall: { participant: 'cards', deferredBy: 'checkout' },
        call: { operation: 'cancel', input: 'a mug' },
        reset() {
          database = memoryDatabase({ 'a mug': 'ordered' })
        },
        state: () => database.value('a mug'),
      })
      report.assert()
      expect(database.value('a mug')).toBe('declined by cards for checkout')
      expect(String(report)).not.toContain('(not reached)')
    })

    test('is reported if it writes outside its local transaction', async () => {
      const { report } = await tryMailer(false)
      expect(report.faults.map(({ kind }) => kind)).toEqual(['outside'])
    })
  })

  test('an accepted fault is shown and does not fail the test', async () => {
    let sequence = 0
    const numbered: Debiting = async (input, context, database) => {
      await rightly(input, context, database)
      sequence += 1
      return { receipt: sequence }
    }
    const report = await tryBank(kit, () => numbered, { accept: ['varies'] })
    report.assert()
    expect(String(report)).toContain('accepted  no crash: ')
  })

  test('statements beyond the limit are reported as not tried', async () => {
    const report = await tryBank(kit, () => async ({ account }, { table }) => {
      for (let n = 0; n < 18; n += 1) await table.add(account, -1)
    })
    report.assert()
    expect(report.lines.at(-1)?.point).toBe('statements after the first 16: not tried (2)')
  })

  test('a correct service passes if `state` returns undefined before the call', async () => {
    let database = memoryDatabase()
    const report = await kit({
      define: () =>
        defineParticipant({
          name: 'counter',
          resource: memoryResource(database),
          operations: { add: (amount: number, { table }) => table.add('total', amount) },
        }),
      call: { operation: 'add', input: 1 },
      reset: () => {
        database = memoryDatabase()
      },
      state: () => database.value('total'),
    })
    expect(report.faults).toEqual([])
  })
})

test('a service that works in its transaction passes every crash point', async () => {
  const report = await tryBank(crashAtEveryPoint, () => rightly)
  report.assert()
  expect(report.lines.map(({ fault }) => fault?.kind)).toEqual(report.lines.map(() => undefined))
  expect(report.lines.map(({ point }) => point)).toMatchInlineSnapshot(`
    [
      "no crash",
      "crash before the operation",
      "crash in the operation, after statement 1 (add anna)",
      "crash in the operation, after statement 2 (put debit anna)",
      "crash after the operation, before its answer",
      "crash after the answer, before prepare",
      "crash in prepare, before it is durable",
      "crash in prepare, once it is durable; committed",
      "crash after the vote; committed",
      "crash after the vote, and the next instance has to ask; committed",
      "replaced by another instance after the vote; committed",
      "crash on the outcome, before it is applied; committed",
      "crash on the outcome, once it is applied; committed",
      "crash after the acknowledgement; committed",
      "every message twice; committed",
      "crash in prepare, once it is durable; aborted",
      "crash after the vote; aborted",
      "crash after the vote, and the next instance has to ask; aborted",
      "replaced by another instance after the vote; aborted",
      "crash on the outcome, before it is applied; aborted",
      "crash on the outcome, once it is applied; aborted",
      "crash after the acknowledgement; aborted",
      "every message twice; aborted",
      "one-shot, no crash",
      "one-shot, crash in the operation, after statement 2; run again",
      "one-shot, crash after the operation; run again",
      "one-shot, crash before it is durable; run again",
      "one-shot, crash once it is durable",
      "one-shot, every message twice",
      "one-shot, refused by another participant",
      "alone, no crash",
      "alone, crash after the answer, before the commit",
      "alone, crash in the commit, before it is durable",
      "alone, crash in the commit, once it is durable",
      "alone, crash after the commit",
      "alone, every message twice",
      "asked to end if it has only read, no crash",
      "asked to end if it has only read, crash before it looks",
      "asked to end if it has only read, crash before its answer",
      "alone as a one-shot, no crash",
      "alone as a one-shot, crash in the operation, after statement 2; run again",
      "alone as a one-shot, crash before it is durable; run again",
      "alone as a one-shot, crash once it is durable",
      "alone as a one-shot, every message twice",
      "refused by another participant",
      "abandoned by the client, then run again",
      "call and prepare again after the abort",
      "the abort overtakes the call",
      "timeout in the operation",
      "statement 1 fails (add anna)",
      "statement 2 fails (put debit anna)",
      "two at the same time",
    ]
  `)
})

test('an operation that only reads is tested too, if that fault is accepted', async () => {
  const reads: Debiting = ({ account }, { table }) => table.peek(account)
  const report = await tryBank(crashAtEveryPoint, () => reads, { accept: ['unseen'] })
  report.assert()
  const missed = report.lines.filter(({ point }) => point.endsWith('(not reached)'))
  expect(missed.map(({ point }) => point)).toEqual([
    'crash on the outcome, before it is applied; committed (not reached)',
    'crash on the outcome, once it is applied; committed (not reached)',
    'crash on the outcome, before it is applied; aborted (not reached)',
    'crash on the outcome, once it is applied; aborted (not reached)',
  ])
})

test('crashTest starts a correct service six times, and reports each failure that it has injected', async () => {
  const starts = new Set<object>()
  const report = await tryBank(crashTest, () => (input, context, database) => {
    starts.add(database)
    return rightly(input, context, database)
  })
  expect(report.lines).toEqual([
    { point: 'no crash' },
    { point: 'rolled back after the operation, then run again' },
    { point: 'statement 1 fails (add anna)' },
    { point: 'statement 2 fails (put debit anna)' },
    { point: 'two at the same time' },
  ])
  expect(starts.size).toBe(6)
})

test('crashTest passes an operation that only reads, if that fault is accepted', async () => {
  const reads: Debiting = ({ account }, { table }) => table.peek(account)
  const report = await tryBank(crashTest, () => reads, { accept: ['unseen'] })
  expect([report.faults, report.lines.length]).toEqual([[], 4])
})

test.each([false, true])('crashTest passes an operation that defers further calls (deferred: %s)', async (deferred) => {
  let database = memoryDatabase()
  const report = await crashTest({
    define: () =>
      defineParticipant({
        name: 'orders',
        resource: memoryResource(database),
        operations: {
          async place(isFirst: boolean, { table, after }) {
            await table.add('placed', 1)
            after('orders')['confirm']?.(null)
            for (const delayMs of [20, 1_000, 60_000]) after('orders', { delayMs })['confirm']?.(null)
            if (isFirst) after('orders')['place']?.(false)
            after('absent')['notify']?.(null)
          },
          confirm: (_: null, { table, key }) => table.put('confirmed', key),
        },
      }),
    call: { operation: 'place', input: true },
    deferred,
    reset: () => {
      database = memoryDatabase()
    },
    state: () => database.values(),
  })
  report.assert()
  expect(database.values()).toEqual(new Map([['placed', deferred ? 1 : 2]]))
})

test.each([false, true])('crashTest passes a correct service under fake timers (deferred: %s)', async (deferred) => {
  vi.useFakeTimers({ now: new Date('2001-01-01') })
  onTestFinished(() => void vi.useRealTimers())
  expect((await tryBank(crashTest, () => rightly, { deferred })).faults).toEqual([])
})

test('crashTest rejects with an error of `state` that occurs while a branch is open', async () => {
  const error = new Error('No such table.')
  let reads = 0
  const state = (): unknown => (++reads === 2 ? Promise.reject(error) : reads)
  await expect(tryBank(crashTest, () => rightly, { state })).rejects.toBe(error)
})
