// `startService` loads the entries that it needs by itself. No database listens at the address, so the second start
// fails after that.
const { startService } = require('verdict')
const { startInProcess } = require('verdict/testing')

const isLoaded = (entry) => require.resolve(`verdict/${entry}`) in require.cache

async function main() {
  const verdict = await startInProcess()
  const orders = await startService({ name: 'orders', calls: { stock: 'http://127.0.0.1:1' } })
  const database = new (require('pg').Pool)({ host: '127.0.0.1', port: 1 })
  await startService({ name: 'stock', database }).catch(() => undefined)
  console.log(...['http', 'postgres', 'mysql'].filter(isLoaded))
  await orders.stop()
  await verdict.stop()
}

void main()
