import express from 'express'
import { startService } from 'verdict'
import { sequelize } from './db.js'
import { reserve, SoldOut } from './items.js'

const app = express().use(express.json())

app.post('/reservations', async (request, response) => {
  try {
    response.status(201).json(await reserve(request.body))
  } catch (error) {
    if (!(error instanceof SoldOut)) throw error
    response.status(409).json({ message: error.message })
  }
})

await startService({
  name: 'stock',
  database: sequelize,
  http: app,
  routes: ['POST /reservations'],
  callers: ['orders'],
})
app.listen(Number(process.env.PORT), 'localhost', () =>
  console.log('stock listens'),
)
