import { createTransport } from 'nodemailer'
import { Pool } from 'pg'
import { connect, defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'

const mails = createTransport(process.env['SMTP_URL'])
const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
const orders = defineParticipant({
  name: 'orders',
  resource: postgres(pool, { strict: true }),
  operations: {
    async confirm({ to, order }: { to: string; order: number }, { key }) {
      const mail = { from: 'shop@example.com', subject: `Your order ${order}`, text: 'Thank you.' }
      await mails.sendMail({ ...mail, to, messageId: `<${key}@example.com>` })
    },
  },
})
await orders.serve({ until: 'SIGTERM', settings: { callBudgetMs: 600_000 } }) // a mail server may take minutes
const verdict = await connect<{ orders: typeof orders }>({ owner: 'orders' })

await verdict.transaction(async (tx) => {
  const { rows } = await pool.query("insert into orders (sku) values ('mug') returning id")
  tx.after('orders').confirm({ to: 'anna@example.com', order: rows[0].id })
})
