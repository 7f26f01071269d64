// Runs the NATS of a server on the given port, prints its process id, and stops when the standard input ends.
import { once } from 'node:events'
import { namespace } from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'
import type { Log } from '@verdict/telemetry'
import { newSecret } from '../src/server/access/secret.ts'
import { startNatsServer } from '../src/server/nats-server.ts'

const [port, revoked] = process.argv.slice(2)
const self = { name: 'a', host: '127.0.0.1', port: Number(port) }
const secrets = [newSecret(systemRandom, 1, Date.now())] as const
let natsPid: number | undefined
const ignore = (): void => {}
const info = (fields: { natsPid: number }): void => {
  natsPid = fields.natsPid
}
const log = { info, debug: ignore, warn: ignore, error: ignore } as unknown as Log
// A new network namespace has no loopback address.
const listen = process.pid === 1 ? '0.0.0.0' : self.host
const nats = await startNatsServer({ secrets, namespace: namespace('test'), self, peers: [self], listen, revoked }, log)
process.stdout.write(`${natsPid}\n`)
await once(process.stdin.resume(), 'end')
await nats.stop()
