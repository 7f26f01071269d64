import { startNats } from '../../../infra/servers/nats.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'

// Starts servers, prints their addresses, and exits as in a crash.
const nats = await startNats()
const postgres = await startPostgres()
process.stdout.write(JSON.stringify([nats.url, postgres.url]), () => process.kill(process.pid, 'SIGKILL'))
