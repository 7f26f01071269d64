// A worker with two databases. It sends `working`, and continues its work at its parent's next message.
import { once } from 'node:events'
import { Readable } from 'node:stream'
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { PgBoss } from 'pg-boss'
import { type Contract, connect, defineParticipant, startService, type Verdict } from 'verdict'
import { postgres } from 'verdict/postgres'

const { SHOP_URL = '', BILLING_URL = '', LISTENER = '', FROM_PARTS } = process.env
const shop = new pg.Pool({ connectionString: SHOP_URL })
const billing: { query(text: string): Promise<unknown>; end(): Promise<void> } = BILLING_URL.startsWith('mysql')
  ? createPool(BILLING_URL)
  : new pg.Pool({ connectionString: BILLING_URL })
const insert = 'insert into entry values (1)'
const add = async (): Promise<void> => void (await billing.query(insert))
const verdict = await start()

async function start(): Promise<Verdict<{ billing: Contract<{ add(): void }> }>> {
  if (FROM_PARTS === undefined) {
    await startService({ name: 'billing', database: billing, callers: ['shop'], operations: { add } })
    return await startService({ name: 'shop', database: shop })
  }
  await defineParticipant({
    name: 'billing',
    resource: postgres(billing as pg.Pool),
    callers: ['shop'],
    operations: { add },
  }).serve()
  await defineParticipant({ name: 'shop', resource: postgres(shop) }).serve({ until: 'SIGTERM' })
  return await connect({ owner: 'shop' })
}

async function awaitParent(): Promise<void> {
  process.send?.('working')
  await once(process, 'message')
}

async function order(between?: () => Promise<void>): Promise<void> {
  await verdict.transaction(
    async (tx) => {
      await shop.query(insert)
      await between?.()
      await (LISTENER === 'exits' ? tx.on('billing').add() : add())
    },
    { budgetMs: 30_000 },
  )
}

if (LISTENER === 'none') await order(awaitParent)
else if (LISTENER === 'leads' || LISTENER === 'watches') {
  process.on('SIGTERM', () => void Promise.all([shop.end(), billing.end()]))
  const election = verdict.election('worker')
  const lead = ({ signal }: { readonly signal: AbortSignal }) => Promise.all([awaitParent(), once(signal, 'abort')])
  if (LISTENER === 'leads') await election.lead(lead).catch(() => undefined)
  else {
    const watch = await election.watch()
    await Promise.all([Readable.from(watch).toArray(), awaitParent()])
  }
} else {
  const boss = await new PgBoss(SHOP_URL).start()
  const shutDown = async (): Promise<void> => {
    await boss.stop()
    if (LISTENER === 'exits') process.exit(7)
    await Promise.all([shop.end(), billing.end()])
  }
  process.on('SIGTERM', () => void shutDown())
  await boss.createQueue(LISTENER)
  await boss.send(LISTENER, {})
  await boss.work(LISTENER, () => awaitParent().then(() => order()))
}
