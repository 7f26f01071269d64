import { systemRandom } from '@verdict/runtime'
import type { Environment } from '../servers/process.ts'
import { verdict } from '../servers/verdict.ts'

/** Runs a command of `verdict`. The secret and the services' tokens are made here, which saves seven processes. */
export async function runCommand(environment: Environment, ...args: string[]): Promise<string> {
  // Imported late, so that it comes from the bundle.
  const { addressOf, formatSecret, makeToken, newSecret, readPeers, readSecrets } = await import(
    '../../packages/server/src/index.ts'
  )
  const [command, name, ...options] = args
  if (command === 'secret' && name === undefined) return formatSecret(newSecret(systemRandom, 1, Date.now()))
  if (command !== 'token' || name === undefined || options.length > 0) return await verdict(environment, ...args)
  const addresses = readPeers(environment['VERDICT_PEERS'] ?? '').map((peer) => addressOf(peer))
  return makeToken(readSecrets(environment['VERDICT_SECRET']), addresses, { name, role: 'service' }, Date.now())
}
