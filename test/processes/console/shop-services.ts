/**
 * A program that runs services. Its argument is a JSON array of `ServiceAddresses`. After SIGUSR2 it dies as soon as it
 * has voted.
 */
import { defineParticipant, type ParticipantEvent, refuse } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'

export interface ServiceAddresses {
  readonly name: string
  readonly database: string
  readonly servers: string
}

export type ShopService = ReturnType<typeof defineService>

function defineService({ name, database }: ServiceAddresses) {
  return defineParticipant({
    name,
    resource: postgres({ connectionString: database }),
    callers: ['checkout', 'reports'],
    operations: {
      async record(isSoldOut: boolean, { sql }: PostgresSession) {
        if (isSoldOut) throw refuse('sold-out', 'The item is sold out.')
        await sql.query('insert into sale default values')
      },
      async count(_: null, { sql }: PostgresSession) {
        await sql.query('update counter set sales = sales + 1')
      },
      async send(_: null, { sql }: PostgresSession) {
        await sql.query('insert into mail default values')
      },
    },
  })
}

let isDoomed = false
process.on('SIGUSR2', () => {
  isDoomed = true
})

function onEvent({ kind }: ParticipantEvent): void {
  if (isDoomed && kind === 'prepared') setImmediate(() => process.kill(process.pid, 'SIGKILL'))
}

const services = JSON.parse(process.argv[2] ?? '[]') as readonly ServiceAddresses[]
await Promise.all(services.map((service) => defineService(service).serve({ servers: service.servers, onEvent })))
console.log('serving')
