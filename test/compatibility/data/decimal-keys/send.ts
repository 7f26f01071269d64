// Starts the application, sends a request with each key, and prints the responses: `node send.ts <url> <key>...`.
import { postgres } from 'verdict/postgres'
import { sendRequests } from './application.ts'

const [connectionString = '', ...keys] = process.argv.slice(2)
console.log(JSON.stringify(await sendRequests(postgres({ connectionString }), ...keys)))
