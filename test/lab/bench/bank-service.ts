/** One bank of the benchmark as a process: a participant of Verdict, a service that runs steps of sagas, or driven by hand for the baseline. */
import { connect } from '@nats-io/transport-node'
import { createLog, startTelemetry } from '@verdict/telemetry'
import { type BankName, banks, defineBank } from './bank.ts'
import { serveBaseline } from './baseline.ts'
import { serveSagaSteps } from './saga-service.ts'

const { BANK, DATABASE_URL, NATS_URL, SYSTEM } = process.env
const name = banks.find((bank) => bank === BANK)
if (name === undefined || DATABASE_URL === undefined || NATS_URL === undefined)
  throw new Error('BANK, DATABASE_URL and NATS_URL are needed')

const serve = SYSTEM === 'floor' ? serveBaseline : SYSTEM === 'saga' ? serveSagaSteps : serveVerdict
const stop = await serve(name, DATABASE_URL, NATS_URL)
console.log(JSON.stringify({ msg: 'serving' }))
process.once('SIGTERM', () => {
  stop().then(
    () => process.exit(0),
    () => process.exit(1),
  )
})

async function serveVerdict(bank: BankName, databaseUrl: string, natsUrl: string): Promise<() => Promise<void>> {
  const log = createLog({ name: bank, level: 'warn' })
  const telemetry = await startTelemetry({ service: bank, version: 'bench', log })
  let nats: ReturnType<typeof connect> | undefined // only if a client requests announcements
  const announce = async (subject: string) => {
    nats ??= connect({ servers: natsUrl })
    ;(await nats).publish(subject)
  }
  const serving = await defineBank(bank, databaseUrl, announce).serve({ servers: natsUrl })
  return async () => {
    await serving.stop()
    await (await nats)?.close()
    await telemetry.stop()
  }
}
