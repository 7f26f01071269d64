import { PrismaPg } from '@prisma/adapter-pg'
import express from 'express'
import { startService } from 'verdict'
import { PrismaClient } from './generated/client.ts'

const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: process.env['DATABASE_URL'] }) })
const app = express().use(express.json())

app.post('/tickets', async (request, response) => {
  const { eventId } = request.body
  const ticket = await prisma.$transaction(async (tx) => {
    // Without the lock, two requests could count the same tickets, and both sell the last seat.
    const [event] = await tx.$queryRaw<{ seats: number }[]>`select seats from "Event" where id = ${eventId} for update`
    const sold = await tx.ticket.count({ where: { eventId } })
    return event && sold < event.seats ? await tx.ticket.create({ data: { eventId } }) : undefined
  })
  response.sendStatus(ticket ? 201 : 409)
})

await startService({ name: 'tickets', database: prisma, http: app, routes: ['POST /tickets'], callers: ['orders'] })
app.listen(Number(process.env['PORT']), 'localhost', () => console.log('tickets listens'))
