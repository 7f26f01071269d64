import { PrismaPg } from '@prisma/adapter-pg'
import express, { type ErrorRequestHandler } from 'express'
import { startService } from 'verdict'
import { PrismaClient } from './generated/client.ts'

const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: process.env['DATABASE_URL'] }) })
const ticketsUrl = process.env['TICKETS_URL']
const verdict = await startService({ name: 'orders', database: prisma, calls: { tickets: ticketsUrl } })
const app = express().use(express.json())

app.post('/orders', async (request, response) => {
  const { eventId } = request.body
  const { value } = await verdict.transaction(async () => {
    const order = await prisma.order.create({ data: { eventId } })
    await fetch(`${ticketsUrl}/tickets`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ eventId }),
    })
    return order
  })
  response.status(201).json(value)
})

const handleError: ErrorRequestHandler = (error, _request, response, next) => {
  if (!error.answer) return next(error)
  response.status(error.status).json(error.answer)
}
app.use(handleError)

app.listen(Number(process.env['PORT']), 'localhost', () => console.log('orders listens'))
