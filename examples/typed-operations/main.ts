// Starts stock, orders its only mug, and then orders an item that it does not have.
import { required, run, start } from './processes.ts'

const stock = start('stock.ts', { DATABASE_URL: required('STOCK_DATABASE_URL') })
await stock.started

console.log('The order and its reservation commit together.')
await run('orders.ts', { DATABASE_URL: required('ORDERS_DATABASE_URL') })
console.log('Stock refuses the order of a teapot.')
await run('refused.ts')

await stock.stop()
