import { createTransport } from 'nodemailer'
import { Pool } from 'pg'
import { startService } from 'verdict'

const smtp = createTransport(process.env['SMTP_URL'])
const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process
const verdict = await startService({
  name: 'orders',
  database: pool,
  callers: [],
  operations: {
    async confirm({ to, order }: { to: string; order: number }, { key }) {
      const mail = { from: 'shop@example.com', subject: `Your order ${order}`, text: 'Thank you.' }
      await smtp.sendMail({ ...mail, to, messageId: `<${key}@example.com>` })
    },
  },
  // A mail server can take minutes to respond, so allow 10 minutes for each attempt.
  outbox: { confirm: { budgetMs: 600_000 } },
})

await verdict.transaction(async (tx) => {
  const { rows } = await pool.query("insert into orders (sku) values ('mug') returning id")
  // `confirm` runs only if this transaction commits.
  tx.after<typeof verdict>('orders').confirm({ to: 'anna@example.com', order: rows[0].id })
})
