import { Pool } from 'pg'
import { type Contract, startService, type Verdict } from 'verdict'
import 'verdict/postgres' // so that the bundle contains it

interface Stock {
  reserve(input: { sku: string }): Promise<{ left: number }>
}
type Services = { stock: Contract<Stock> }
type Client = Verdict<Services>

const shared = globalThis as { pool?: Pool; verdict?: Promise<Client> }

// Without a listener for errors, a database restart ends the process.
shared.pool ??= new Pool({ connectionString: process.env.DATABASE_URL }).on('error', (e) => console.error(e.message))
export const pool = shared.pool

function start(): Promise<Client> {
  return startService<Services>({ name: 'shop', database: pool, signals: [] })
}

export function getVerdict(): Promise<Client> {
  shared.verdict ??= start().catch((error) => {
    delete shared.verdict // the next request tries again
    throw error
  })
  return shared.verdict
}
