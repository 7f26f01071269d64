import express, { type ErrorRequestHandler } from 'express'
import {
  connect,
  defineParticipant,
  InDoubt,
  TransactionAborted,
} from 'verdict'
import { postgres } from 'verdict/postgres'
import type { Stock } from '../stock/stock.module.js'
import { Order, sequelize } from './order.js'

const resource = postgres(sequelize, { strict: true })
const orders = defineParticipant({ name: 'orders', resource })
await orders.serve({ until: 'SIGTERM' })
const verdict = await connect<{ stock: Stock }>({ owner: 'orders' })
const app = express().use(express.json())

app.post('/orders', async (request, response) => {
  const { sku, quantity } = request.body
  const { value } = await verdict.transaction(async (tx) => {
    const order = await Order.create({ sku, quantity })
    await tx.on('stock').reserve({ order: order.id, sku, quantity })
    return order
  })
  response.status(201).json(value)
})

const answer: ErrorRequestHandler = (error, _request, response, next) => {
  if (error instanceof TransactionAborted || error instanceof InDoubt) {
    console.error(error)
    response.status(error.status).json(error.answer)
  } else next(error)
}
app.use(answer)

app.listen(Number(process.env.PORT), 'localhost', () =>
  console.log('orders listens'),
)
