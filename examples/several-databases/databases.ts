import { createConnection, createPool } from 'mysql2/promise'
import { Pool } from 'pg'

const { SHOP_DATABASE_URL, MARIADB_URL } = process.env
if (!SHOP_DATABASE_URL || !MARIADB_URL) throw new Error('Set SHOP_DATABASE_URL and MARIADB_URL. See README.md.')

const setup = await createConnection(MARIADB_URL)
await setup.query('create database example_billing')
await setup.query('create table example_billing.invoices (order_id int primary key, cents int check (cents > 0))')
await setup.end()

export const shop = new Pool({ connectionString: SHOP_DATABASE_URL })
shop.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process
export const billing = createPool({ uri: MARIADB_URL, database: 'example_billing' })
billing.pool.on('connection', (one) => one.query('set session transaction isolation level read committed'))
