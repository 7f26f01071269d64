/**
 * One bank of the benchmark on MySQL or MariaDB as a process: a participant of Verdict, or driven by hand for the
 * baseline.
 */
import { type BankName, banks } from './bank.ts'
import { startMysqlBank } from './mysql-bank.ts'
import { serveMysqlBaseline } from './mysql-baseline.ts'

const { BANK, DATABASE_URL, NATS_URL, SYSTEM } = process.env
const name = banks.find((bank) => bank === BANK)
if (name === undefined || DATABASE_URL === undefined || NATS_URL === undefined)
  throw new Error('BANK, DATABASE_URL and NATS_URL are needed')

const serve = SYSTEM === 'floor' ? serveMysqlBaseline : serveVerdict
const stop = await serve(name, DATABASE_URL, NATS_URL)
console.log(JSON.stringify({ msg: 'serving' }))
process.once('SIGTERM', () => {
  stop().then(
    () => process.exit(0),
    () => process.exit(1),
  )
})

async function serveVerdict(bank: BankName, databaseUrl: string, natsUrl: string): Promise<() => Promise<void>> {
  const service = await startMysqlBank(bank, databaseUrl, natsUrl)
  return () => service.stop()
}
