import express, { type ErrorRequestHandler } from 'express'
import { startService } from 'verdict'
import type { Stock } from '../stock/stock.module.js'
import { Order, sequelize } from './order.js'

const verdict = await startService<{ stock: Stock }>({
  name: 'orders',
  database: sequelize,
})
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

const handleError: ErrorRequestHandler = (error, _request, response, next) => {
  if (!error.answer) return next(error)
  console.error(error)
  response.status(error.status).json(error.answer)
}
app.use(handleError)

app.listen(Number(process.env.PORT), 'localhost', () =>
  console.log('orders listens'),
)
