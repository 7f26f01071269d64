import { ClientError, InDoubt, TransactionAborted } from 'verdict'
import { getVerdict, pool } from './verdict'

export async function placeOrder(sku: string) {
  const verdict = await getVerdict()
  const { value } = await verdict.transaction(async (tx) => {
    await pool.query('insert into orders (sku) values ($1)', [sku])
    return tx.on('stock').reserve({ sku })
  })
  return value
}

export function toAnswer(error: unknown) {
  const isOfVerdict = error instanceof TransactionAborted || error instanceof InDoubt || error instanceof ClientError
  if (!isOfVerdict || !error.answer) throw error
  return { answer: error.answer, status: error.status }
}
