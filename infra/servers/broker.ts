import { startBroker } from '@verdict/broker'

// Runs the small broker as a process: `node infra/servers/broker.ts PORT`. With port -1 the system picks one, as for
// `nats-server`.
const { port } = await startBroker({ port: Math.max(0, Number(process.argv[2])) })
process.stderr.write(`For development and tests only. Listening for client connections on 127.0.0.1:${port}\n`)
