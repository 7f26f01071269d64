/**
 * One bank of the benchmark as a process: a participant of Verdict, a service that runs steps of sagas, or driven by
 * hand for the baseline.
 */
import { createSocket } from 'node:dgram'
import { createLog, startTelemetry } from '@verdict/telemetry'
import { type BankName, banks, startBank } from './bank.ts'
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
  // Announcements use UDP, because a service's token permits only Verdict's own subjects.
  const announcements = createSocket('udp4')
  const service = await startBank(bank, databaseUrl, natsUrl, (port) => announcements.send('.', port, '127.0.0.1'))
  return async () => {
    await service.stop()
    announcements.close()
    await telemetry.stop()
  }
}
