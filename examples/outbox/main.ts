// Runs orders.ts with a mail server that fails once, and waits until the email has arrived.
import { startMailServer } from './mail-server.ts'
import { required, start } from './processes.ts'

const databaseUrl = required('ORDERS_DATABASE_URL')
const mailServer = await startMailServer()

console.log('orders.ts commits an order together with the call that sends its confirmation email.')
console.log('The mail server rejects the first attempt, so Verdict retries the call within a second.\n')
const orders = start('orders.ts', { DATABASE_URL: databaseUrl, SMTP_URL: mailServer.url })
await mailServer.accepted
console.log('\nThe email has arrived. Both attempts had the same id, so a receiver can detect a duplicate.')

await orders.stop()
await mailServer.stop()
