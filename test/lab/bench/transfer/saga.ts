import { setTimeout as pause } from 'node:timers/promises'
import { DBOS } from '@dbos-inc/dbos-sdk'
import { connect } from '@nats-io/transport-node'
import type { BankName } from './bank.ts'
import type { SagaStep } from './saga-service.ts'

/** Sessions for the states of sagas: as many transfers as are ever in flight. */
const sessions = 64
const [replyTimeoutMs, retryMs] = [10_000, 100]

/**
 * The alternative without atomic commit: a saga whose two steps are requests to the services, as with Verdict. A
 * library stores its progress in PostgreSQL, in a database beside that of the first bank.
 */
export async function startSaga(
  databaseUrl: string,
  natsUrl: string,
): Promise<{
  readonly transfer: (from: number, to: number, cents: number) => Promise<boolean>
  readonly close: () => Promise<void>
}> {
  const nats = await connect({ servers: natsUrl, noAsyncTraces: true })
  /** Repeats the request until there is a reply: without one the step may have been done. */
  const request = async (bank: BankName, step: SagaStep): Promise<void> => {
    for (;;) {
      const options = { timeout: replyTimeoutMs }
      const reply = await nats.request(`saga.${bank}`, JSON.stringify(step), options).catch(() => undefined)
      if (reply?.string() === 'done') return
      if (reply !== undefined) throw new Error(`${bank} has refused a step: ${reply.string()}`)
      await pause(retryMs)
    }
  }
  const move = (bank: BankName, account: number, cents: number): Promise<void> =>
    // If the saga is continued after a crash, the step has the same id, by which the service recognises it.
    DBOS.runStep(() => request(bank, { id: `${DBOS.workflowID}-${DBOS.stepID}`, account, cents }), { name: 'move' })
  const run = DBOS.registerWorkflow(
    async (from: number, to: number, cents: number): Promise<void> => {
      await move('bank-a', from, -cents)
      try {
        await move('bank-b', to, cents)
      } catch (error) {
        await move('bank-a', from, cents)
        throw error
      }
    },
    { name: 'transfer' },
  )
  await launchDbos(databaseUrl)
  return {
    transfer: (from, to, cents) =>
      run(from, to, cents).then(
        () => true,
        () => false,
      ),
    close: async () => {
      await DBOS.shutdown()
      await nats.close()
    },
  }
}

/** Starts DBOS with its state in a separate database on this server. The workflows must be registered first. */
export async function launchDbos(databaseUrl: string): Promise<void> {
  const state = new URL(databaseUrl)
  state.pathname = '/saga'
  DBOS.setConfig({
    name: 'saga',
    systemDatabaseUrl: state.href,
    systemDatabasePoolSize: sessions,
    runAdminServer: false,
    logLevel: 'error',
  })
  await DBOS.launch()
}
