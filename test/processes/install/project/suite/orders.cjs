// The orders service of the README.
const express = require('express')
const { Pool } = require('pg')
const { startService } = require('verdict')

exports.startOrders = async (stockUrl) => {
  const pool = new Pool({ connectionString: process.env.DATABASE_URL })
  const verdict = await startService({ name: 'orders', database: pool, calls: { stock: stockUrl } })
  const app = express()
  app.post('/orders', async (_request, response) => {
    await verdict.transaction(async () => {
      await pool.query('insert into orders (sku) values ($1)', ['mug'])
      await fetch(`${stockUrl}/items/mug/reservations`, { method: 'POST' })
    })
    response.sendStatus(201)
  })
  return { app, pool, verdict }
}
