import { startService, TransactionAborted } from 'verdict'
import type { Stock } from './stock.ts'

const verdict = await startService<{ stock: Stock }>({ name: 'orders' })

try {
  await verdict.transaction((tx) => tx.on('stock').reserve({ sku: 'teapot' }))
} catch (error) {
  if (!(error instanceof TransactionAborted)) throw error
  console.log(error.reason.participant, error.reason.code) // stock sold-out
  console.log(error.status, error.answer.message) // 409 No teapot is left.
}
