/** What an idempotency key costs. `npm run lab -- bench keys --help`. */
import { parseArgs } from 'node:util'
import { mediansOf, spreadOf, textOf } from '../common/median.ts'
import { parseCount } from '../common/options.ts'
import { rowsOf } from '../overload/databases.ts'
import { audit, type Shop, startShop } from '../overload/shop.ts'

const inFlight = 8
const turnSeconds = 2
const warmUpRounds = 4

const usage = `npm run lab -- bench keys [--rounds 13] [--mysql]

Compares the rate of orders with and without an idempotency key, with ${inFlight} in flight in one warm shop.
--rounds is the number of rounds. Each measures both kinds of order for ${turnSeconds} s.
--mysql uses MariaDB instead of PostgreSQL.
`

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '13' },
    mysql: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

/** Orders per second. */
type Rates = Record<'withKey' | 'withoutKey', number>

if (values.help) process.stdout.write(usage)
else await bench(parseCount('--rounds', values.rounds), values.mysql)

async function bench(count: number, isMysql: boolean): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const options = { isPlain: false, isMysql, sharesServer: false, keepsConnections: true, instances: 1 }
  const shop = await startShop(stack, options)
  for (let round = 1; round <= warmUpRounds; round += 1) await measure(shop, round)
  const rounds: Rates[] = []
  for (let round = 1; round <= count; round += 1) {
    const rates = await measure(shop, round)
    console.log(`round ${round}: ${describe(rates)}`)
    rounds.push(rates)
  }
  await audit(shop)
  const table = isMysql ? 'verdict_idempotency_key' : 'verdict.idempotency_key'
  const [stored] = await rowsOf(shop.orders[0].databaseUrl, `select count(*) as n from ${table}`)
  console.log(`audit: ${Number(stored?.['n'])} keys are stored`)
  console.log(`medians: ${describe(mediansOf(['withKey', 'withoutKey'], rounds))}`)
  const ratios = rounds.map(({ withKey, withoutKey }) => withKey / withoutKey)
  console.log(`rate with a key, relative to without: ${textOf(spreadOf(ratios))}`)
}

/** The order alternates between rounds, so that a drift of the machine's speed favours neither kind. */
async function measure({ customers }: Shop, round: number): Promise<Rates> {
  const rate = (request: string): Promise<number> => customers.rate(inFlight, turnSeconds, { request })
  if (round % 2 === 0) return { withKey: await rate('POST /keyed-orders'), withoutKey: await rate('POST /orders') }
  return { withoutKey: await rate('POST /orders'), withKey: await rate('POST /keyed-orders') }
}

function describe({ withKey, withoutKey }: Rates): string {
  return `${withKey.toFixed(0)}/s with a key, ${withoutKey.toFixed(0)}/s without`
}
