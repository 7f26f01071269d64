import { createTransport } from 'nodemailer'
import { Pool } from 'pg'
import { connect, defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'

const smtp = createTransport(process.env['SMTP_URL'])
const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
const orders = defineParticipant({
  name: 'orders',
  resource: postgres(pool, { strict: true }),
  operations: {
    async confirm({ to, order }: { to: string; order: number }, { key }) {
      const mail = { from: 'shop@example.com', subject: `Your order ${order}`, text: 'Thank you.' }
      await smtp.sendMail({ ...mail, to, messageId: `<${key}@example.com>` })
    },
  },
  // A mail server can take minutes to respond, so allow 10 minutes for each attempt.
  outbox: { confirm: { budgetMs: 600_000 } },
})
await orders.serve({ until: 'SIGTERM' })
const verdict = await connect<{ orders: typeof orders }>({ owner: 'orders' })

await verdict.transaction(async (tx) => {
  const { rows } = await pool.query("insert into orders (sku) values ('mug') returning id")
  // `confirm` runs only if this transaction commits.
  tx.after('orders').confirm({ to: 'anna@example.com', order: rows[0].id })
})
