/** What the programs of this folder share. Each serves the same two routes with another framework. */
import pg from 'pg'

export const pool: pg.Pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
export const port: number = Number(process.env['PORT'])
export const host = '127.0.0.1'
export const routes: readonly string[] = ['GET /health', 'POST /reservations/{sku}']
export const callers: readonly string[] = ['orders']

/** Fails after its write if the amount is not positive. */
export async function reserve(sku: string, body: unknown): Promise<object> {
  const { amount } = body as { readonly amount: number }
  await pool.query('insert into reservations values ($1, $2)', [sku, amount])
  if (amount <= 0) throw new Error('The amount is not positive.')
  return { sku, amount }
}

console.log('starting')
