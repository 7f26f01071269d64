// The first service: Express, Sequelize and axios. It stores an order, and reserves the items in stock.
import { once } from 'node:events'
import axios from 'axios'
import express, { type ErrorRequestHandler } from 'express'
import { DataTypes, Sequelize } from 'sequelize'
import { startService } from 'verdict'
import { currentTenant, tenantMiddleware } from './tenant.ts'

const { DATABASE_URL = '', PORT, STOCK_URL } = process.env

const sequelize = new Sequelize(DATABASE_URL, { logging: false })
const id = { type: DataTypes.UUID, primaryKey: true }
const Order = sequelize.define(
  'Order',
  { id, tenant: DataTypes.TEXT, sku: DataTypes.TEXT, quantity: DataTypes.INTEGER },
  { tableName: 'orders', timestamps: false },
)

async function place({ id, sku, quantity }: { id: string; sku: string; quantity: number }, authorization = '') {
  const tenant = currentTenant()
  await Order.create({ id, tenant, sku, quantity })
  const headers = { authorization, 'x-tenant': tenant }
  const { data } = await axios.post(`${STOCK_URL}/reservations`, { id, sku, quantity }, { headers })
  return data
}

const verdict = await startService({ name: 'orders', database: sequelize, calls: { stock: STOCK_URL } }) // Verdict

const app = express().use(express.json(), tenantMiddleware)

app.post('/orders', async ({ body, headers }, response) => {
  const { value } = await verdict.transaction(() => place(body, headers.authorization), { budgetMs: 5_000 }) // Verdict
  response.status(201).json(value)
})

const sendError: ErrorRequestHandler = (error, _request, response, _next) => {
  const refusal = (error.cause ?? error).response // Verdict: what the callback has thrown is now the cause
  // The text of a server error may contain SQL. An order that is in doubt may have committed, and `answer` says so.
  const body = refusal?.status < 500 ? { message: refusal.data.message } : error.answer
  response.status(error.status ?? 500).json(body ?? { message: 'An error has occurred.' })
}

await once(app.use(sendError).listen(Number(PORT), '127.0.0.1'), 'listening')
