import { appendFileSync, mkdtempDisposableSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type Verdict } from '@verdict/client'
import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { defineParticipant, operation, type ParticipantEvent } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { afterAll, expect, test } from 'vitest'
import { z } from 'zod'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import type { Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import type { RecordedTransaction } from '../../../packages/cli/src/commands/transaction.ts'
import { type Ended, verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { SmallDisk } from '../raft/small-disk.ts'
import { startChromium } from './chromium.ts'
import { startConsole } from './console-process.ts'
import { configurationOf } from './nats-users.ts'

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())

const names = ['--participants', 'orders,payments', '--clients', 'checkout', '--operators', 'ops']
const settings = {
  stuckAfterMs: 500,
  maxStuckRetryMs: 500,
  maxHazardPauseMs: 500,
  troubleReportMs: 500,
  inquireAfterMs: 500,
  drainMs: 10,
}
const sale = z.object({ order: z.string(), cents: z.number() })
type Sale = z.infer<typeof sale>

/** Each receipt takes room on the disk. */
const receipt = 'x'.repeat(100_000)

const definePayments = (path: string) =>
  defineParticipant({
    name: 'payments',
    resource: lmdb({ path, durability: 'weak' }),
    operations: {
      pay: operation({
        input: sale,
        run: async ({ order, cents }: Sale, { store }: LmdbSession) => {
          await store.put(order, { cents, receipt })
        },
      }),
      paid: operation({
        input: z.string(),
        run: async (order: string, { store }: LmdbSession) =>
          ((await store.get(order)) as { readonly cents: number } | undefined)?.cents,
      }),
    },
  })

const defineOrders = (connectionString: string) =>
  defineParticipant({
    name: 'orders',
    resource: postgres({ connectionString }),
    operations: {
      place: operation({
        input: sale,
        run: async ({ order, cents }: Sale, { sql }: PostgresSession) => {
          await sql.query('insert into placed_order values ($1, $2)', [order, cents])
        },
      }),
    },
  })

test('an operator repairs a series of faults by following the console', async ({ skip }) => {
  const browser = await startChromium().catch((error: Error) => error)
  if (browser instanceof Error) return skip(browser.message)
  end.use(browser)
  const disk = SmallDisk.mount(4 * 1024 * 1024)
  if (typeof disk === 'string') return skip(disk)
  end.use(disk)
  const folder = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-night-')))

  // The evening: a group, two services and a client, each with its own login.
  const manifest = join(folder.path, 'manifest.json')
  const anywhere = { VERDICT_NATS_URL: 'nats://127.0.0.1:1' }
  const run = async (environment: Readonly<Record<string, string>>, ...args: string[]): Promise<Ended> => {
    const printed = await verdictUnder(environment, ...args)
    expect(printed, args.join(' ')).toMatchObject({ code: 0 })
    return printed
  }
  await run(anywhere, 'group', 'init', '--name', 'main', '--replicas', 'n1,n2,n3', '--folder', folder.path)
  const founded = await run(anywhere, 'group', 'permissions', '--json', '--manifest', manifest, ...names)
  const nats = end.use(await startConfiguredNats(configurationOf(founded)))
  const login = (user: string): string => `nats://${user}:secret@127.0.0.1:${nats.port}`
  const ops = { VERDICT_NATS_URL: login('ops'), VERDICT_OWNER: 'ops' }
  const startReplica = async (name: string): Promise<Process> => {
    const replica = end.use(replicaInGroup(folder.path, name, { VERDICT_NATS_URL: login(`main-${name}`) }))
    await replica.start()
    return replica
  }
  const [database, link, , , third] = await Promise.all([
    startPostgres().then((server) => end.use(server)),
    startConsole(end, ops),
    ...['n1', 'n2', 'n3'].map(startReplica),
  ])
  await query(database, 'create table placed_order (id text primary key, cents int)')
  const fill = join(disk.folder, 'fill')
  let isNight = false
  const bus = end.use(await connectNats({ servers: login('orders'), name: 'orders' }))
  const world = { clock: systemClock, random: systemRandom, bus }
  const dies = ({ kind }: ParticipantEvent): void => {
    if (isNight && kind === 'prepared') setImmediate(() => void bus.close())
  }
  const fills = ({ kind }: ParticipantEvent): void => {
    if (isNight && kind === 'prepared') fillDisk(fill)
  }
  await defineOrders(database.url).serve({ world, onEvent: dies, settings })
  const payments = definePayments(join(disk.folder, 'store'))
  end.use(await payments.serve({ servers: login('payments'), onEvent: fills, settings }))
  const checkout = end.use(await connect({ servers: login('checkout'), owner: 'checkout' }))
  await sell(checkout, { order: 'first', cents: 100 })

  // The night: orders dies after its vote, and its prepared transaction is ended by hand. The disk of payments is full.
  // n2 may no longer speak to the other replicas, and the disk of n3 is lost.
  isNight = true
  const id = await sell(checkout, { order: 'second', cents: 250 })
  isNight = false
  const [held] = await query(database, 'select gid from pg_prepared_xacts')
  await query(database, `rollback prepared '${String(held?.['gid'])}'`)
  end.use(await defineOrders(database.url).serve({ servers: login('orders'), settings }))
  await nats.reconfigure(
    configurationOf(
      founded,
      (user, subject, use) => user === 'main-n2' && use === 'publish' && subject.includes('.raft.'),
    ),
  )
  await third?.kill()
  rmSync(join(folder.path, 'n3'), { recursive: true })

  const page = await browser.newPage()
  page.setDefaultTimeout(60_000)
  await page.goto(link)
  const waitForHeading = (heading: RegExp) => page.getByRole('heading', { level: 1, name: heading }).waitFor()

  // Nothing else can be repaired without a leader, so the page reports that first.
  await waitForHeading(/^Transactions across several services cannot commit: the replicas cannot elect a leader/)
  await page.getByText(/NATS does not let the user main-n2 publish on verdict\.v1\.raft/).waitFor()
  const command = await page.locator('.command code').first().textContent()
  const printUsers = argumentsOf(`${command}`).map((word, index, all) =>
    word === 'NAMES' ? namesAfter(all[index - 1]) : word,
  )
  await nats.reconfigure(configurationOf(await run(ops, ...printUsers, '--json')))

  // The page shows the label that the client gave the lost order.
  await waitForHeading(/^The orders service has lost its part of a committed transaction/)
  const label = await page.getByRole('blockquote').first().textContent()
  const [, order, cents] = /order (\w+), (\d+) cents/.exec(`${label}`) ?? []
  await query(database, 'insert into placed_order values ($1, $2)', [order, cents])
  await page.getByRole('link', { name: 'Run it in the console' }).first().click()
  await page.getByText('Record a manual repair').first().click()
  await page.getByLabel('Your name').fill('alice')
  await page.getByLabel('Reason').fill('wrote the order again')
  await page.getByLabel('Reason').press('Enter')
  await page.getByText('Done.').waitFor()
  await page.getByRole('link', { name: 'Overview' }).click()

  await waitForHeading(/^The payments service cannot finish 1 transaction: its disk is full/)
  await page.getByText('Free up space on the disk of its database.').waitFor()
  rmSync(fill)

  await waitForHeading(/^n3 does not answer/)
  const lost = await page.getByText(/^verdict group add n3/).textContent()
  const added = await run(ops, ...argumentsOf(`${lost}`.replace('/var/lib/verdict', folder.path)))
  await nats.reconfigure(configurationOf(await run(ops, ...printUsers, '--json')))
  await startReplica('n3')
  const [replace = ''] = /group replace .*$/m.exec(added.out) ?? []
  await run(ops, ...replace.split(' '))
  await waitForHeading(/^(All is well|No problem was found)/) // a leader that has restarted knows no commit

  // In the morning the books balance, and the group has recorded the operator and the reason of each repair.
  const orders = await query(database, 'select id, cents from placed_order order by id')
  expect(orders).toEqual([
    { id: 'first', cents: 100 },
    { id: 'second', cents: 250 },
  ])
  const paid = orders.map((each) =>
    checkout.transaction((tx) => tx.on<typeof payments>('payments').paid(String(each['id']))),
  )
  expect((await Promise.all(paid)).map(({ value }) => value)).toEqual([100, 250])
  expect(await query(database, 'select gid from pg_prepared_xacts')).toEqual([])
  const { hazards, settled } = JSON.parse((await run(ops, 'txn', 'show', '--json', id)).out) as RecordedTransaction
  expect(settled).toBe(true)
  expect(hazards).toEqual([
    expect.objectContaining({
      participant: 'orders',
      kind: 'effects-lost',
      resolved: expect.objectContaining({ by: 'alice', as: 'ops', because: 'wrote the order again' }),
    }),
  ])
})

/** Sells something, and returns the id of the transaction. */
async function sell(checkout: Verdict, given: Sale): Promise<string> {
  const { receipt } = await checkout.transaction(
    async (tx) => {
      await tx.on<ReturnType<typeof definePayments>>('payments').pay(given)
      await tx.on<ReturnType<typeof defineOrders>>('orders').place(given)
    },
    { about: `order ${given.order}, ${given.cents} cents` },
  )
  return receipt.id
}

function fillDisk(file: string): void {
  try {
    while (true) appendFileSync(file, Buffer.alloc(4_096))
  } catch (error) {
    expect(error).toMatchObject({ code: 'ENOSPC' })
  }
}

function namesAfter(option = ''): string {
  return names[names.indexOf(option) + 1] ?? expect.fail(`there are no names for ${option}`)
}

function argumentsOf(command: string): readonly string[] {
  return command.trim().split(/\s+/).slice(1)
}
