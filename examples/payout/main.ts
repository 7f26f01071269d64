// Starts both services and a mock provider, and follows single payouts. Then it kills the services under load, and
// audits the books.
import { setTimeout as pause } from 'node:timers/promises'
import { Pool } from 'pg'
import { audit, openingCents } from './audit.ts'
import { nextPort, required, start } from './processes.ts'
import { declinedCents, delayedCents, failingCents, startProvider } from './provider.ts'

const kills = Number(process.env['KILLS'] ?? 2)
/** How many payouts are requested before each kill. */
const payoutsPerKill = 10
const tooManyCents = openingCents + 1
const finalStates = ['paid', 'refunded', 'rejected']

async function startProcess(name: string, env: NodeJS.ProcessEnv = {}) {
  const connectionString = required(`${name.toUpperCase()}_DATABASE_URL`)
  const run = () => start(`${name}.ts`, { DATABASE_URL: connectionString, ...env })
  return { name, database: new Pool({ connectionString, allowExitOnIdle: true }), run, process: await run() }
}

const [provider, port] = [await startProvider(), nextPort()]
const [ledger, payouts] = await Promise.all([
  startProcess('ledger'),
  startProcess('payouts', { PORT: `${port}`, PROVIDER_URL: provider.url }),
])
const amounts: number[] = []

async function until(what: string, condition: () => Promise<boolean>) {
  const deadline = Date.now() + 100_000
  while (!(await condition())) {
    if (Date.now() > deadline) throw new Error(`Waited in vain until ${what}.`)
    await pause(20)
  }
}

/** Requests a payout, and repeats the request until the service has accepted it. Returns its id. */
async function requestPayout(cents: number): Promise<number> {
  const id = amounts.push(cents)
  const [headers, body] = [{ 'Content-Type': 'application/json' }, JSON.stringify({ id, seller: 'anna', cents })]
  const post = () => fetch(`http://127.0.0.1:${port}/payouts`, { method: 'POST', headers, body })
  await until(`the payout ${id} is accepted`, async () => (await post().catch(() => undefined))?.status === 202)
  return id
}

async function countPayouts(states: string[], afterId = 0): Promise<number> {
  const count = 'select count(*)::int from payouts where state = any($1) and id > $2'
  return (await payouts.database.query(count, [states, afterId])).rows[0].count
}

async function untilAllHaveEnded() {
  await until('all payouts have ended', async () => (await countPayouts(finalStates)) === amounts.length)
  // The ledger may apply the last commit a moment after the other service.
  const prepared = 'select from pg_prepared_xacts where database = current_database()'
  await until('the ledger has applied all commits', async () => (await ledger.database.query(prepared)).rowCount === 0)
}

async function show(title: string, cents: number) {
  const id = await requestPayout(cents)
  await untilAllHaveEnded()
  const { state } = (await payouts.database.query('select state from payouts where id = $1', [id])).rows[0]
  const { rows } = await ledger.database.query('select cents from entries where payout = $1 order by id', [id])
  console.log(
    `${title}\n  State: ${state}. Entries in the ledger: ${rows.map((row) => row.cents).join(', ') || 'none'}.\n`,
  )
}

await show('The provider pays 100 cents.', 100)
await show('The provider declines, so the compensation changes both services.', declinedCents)
await show('The account has too little money, so the ledger refuses.', tooManyCents)

console.log('Anna now requests many payouts. The provider delays some, and fails after it has paid others.')
const mix = [100, declinedCents, delayedCents, failingCents, tooManyCents]
for (let kill = 0; kill < kills; kill++) {
  const service = kill % 2 === 0 ? payouts : ledger
  const lastId = amounts.length
  const requests = Array.from({ length: payoutsPerKill }, (_, n) => requestPayout(mix[n % mix.length] ?? 100))
  // Some of these payouts are then in each of the steps.
  await until('a new payout is paid or refunded', async () => (await countPayouts(['paid', 'refunded'], lastId)) > 0)
  await service.process.kill('SIGKILL')
  console.log(
    `  Killed ${service.name} with SIGKILL. Unfinished payouts: ${await countPayouts(['requested', 'debited'])}.`,
  )
  service.process = await service.run()
  await Promise.all(requests)
}
if (kills > 0) console.log('A step that a kill has interrupted can wait 15 seconds or more for its retry.')
await untilAllHaveEnded()

const counts = finalStates.map(async (state) => `${await countPayouts([state])} ${state}`)
console.log(`\nAudit of ${amounts.length} payouts: ${(await Promise.all(counts)).join(', ')}.`)
const problems = await audit(payouts.database, ledger.database, [...provider.paid.values()])
await Promise.all([payouts, ledger].map((service) => service.process.kill('SIGTERM')))
if (problems.length > 0) throw new Error(`The audit has failed:\n${problems.join('\n')}`)
console.log('Each payout was debited, paid and refunded at most once, and the books balance.')
