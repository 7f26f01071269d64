import { connect } from '@nats-io/transport-node'
import postgres from 'postgres'
import type { BankName } from './bank.ts'

/** Sessions with the database: as many steps as are ever in flight. */
const sessions = 64
const uniqueViolation = '23505'

/** A request of a saga to a service. */
export interface SagaStep {
  /** The same each time that the step is requested. */
  readonly id: string
  readonly account: number
  readonly cents: number
}

/**
 * A bank that runs the steps of sagas. Each is a local transaction, which also stores the step's id, so that no step
 * takes effect twice.
 */
export async function serveSagaSteps(
  bank: BankName,
  databaseUrl: string,
  natsUrl: string,
): Promise<() => Promise<void>> {
  const sql = postgres(databaseUrl, { max: sessions, onnotice: () => {} })
  await sql`create table received_step (id text primary key)`
  /** Returns the reply. There is none if it is unknown whether the step was done: the saga then requests it again. */
  const run = async ({ id, account, cents }: SagaStep): Promise<string | undefined> => {
    try {
      // The library sends the statements of a list together.
      await sql.begin((tx) => [
        tx`insert into received_step values (${id})`,
        tx`update account set cents = cents + ${cents} where id = ${account}`,
      ])
      return 'done'
    } catch (error) {
      if (!(error instanceof postgres.PostgresError)) return undefined
      return error.code === uniqueViolation ? 'done' : error.message
    }
  }
  const nats = await connect({ servers: natsUrl, noAsyncTraces: true })
  nats.subscribe(`saga.${bank}`, {
    queue: bank,
    callback: (_error, message) => {
      void run(message.json<SagaStep>()).then((reply) => {
        if (reply !== undefined) message.respond(reply)
      })
    },
  })
  await nats.flush()
  return async () => {
    await nats.drain()
    await sql.end()
  }
}
