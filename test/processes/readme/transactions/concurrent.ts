import { startService } from 'verdict'
import type { Stock } from './stock.ts'

const verdict = await startService<{ stock: Stock }>({ name: 'orders' })

const buy = () => verdict.transaction((tx) => tx.on('stock').reserve({ sku: 'plate' }), { retry: 'contention' })
const results = await Promise.allSettled([buy(), buy(), buy(), buy(), buy()])
console.log(results.filter(({ status }) => status === 'fulfilled').length, 'plates sold') // 2 plates sold
await verdict.stop()
