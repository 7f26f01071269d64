import express from 'express'
import { reserve, stock } from './items.js'

await stock.serve({ until: 'SIGTERM' })
const app = express().use(express.json())

app.post('/reservations', async (request, response) => {
  response.status(201).json(await reserve(request.body))
})

app.listen(Number(process.env.PORT), 'localhost', () =>
  console.log('stock listens'),
)
