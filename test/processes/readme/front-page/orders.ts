import { Pool } from 'pg'
import { connect, defineParticipant } from 'verdict'
import { joinHttp } from 'verdict/http'
import { postgres } from 'verdict/postgres'

const pool = new Pool({ connectionString: process.env['ORDERS_DATABASE_URL'] })
const stockUrl = process.env['STOCK_URL']

// orders service: register its own database, and the services that it calls
await defineParticipant({ name: 'orders', resource: postgres(pool, { strict: true }) }).serve()
joinHttp({ stock: stockUrl })
const verdict = await connect({ owner: 'orders' })

// The insert and the reservation both commit, or neither does.
await verdict.transaction(async () => {
  await pool.query('insert into orders (sku) values ($1)', ['mug'])
  await fetch(`${stockUrl}/items/mug/reservations`, { method: 'POST' })
})

console.log('the order is committed')
