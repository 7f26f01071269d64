// Starts a host with a frozen process, prints what it has made as JSON, and waits to be killed by `network.test.ts`.
import { tmpdir } from 'node:os'
import { Network } from './network.ts'

const network = new Network(tmpdir())
await network.start()
const host = await network.addHost('a')
const program = host.start(['sh', '-c', 'sleep 600 & echo started; wait'])
await program.line(/^started$/)
program.signal('SIGSTOP')
console.log(JSON.stringify({ paths: [network.folder, host.namespace.path], pids: host.namespace.pids() }))
