import { serverVariables } from '../replica/configuration.ts'
import { readSecrets, secretVariable } from './access/secret.ts'
import { makeToken } from './access/tokens.ts'
import { addressOf, readPeers } from './peers.ts'

/**
 * Returns an operator's token if the environment has the secret and the peers, as the container of a server does.
 * @throws CommandError if one of them cannot be read
 */
export function tokenOfMachine(environment: NodeJS.ProcessEnv, name: string): string | undefined {
  const [peers, secret] = [environment[serverVariables.peers], environment[secretVariable]]
  if (!peers || !secret || environment[serverVariables.nats]) return undefined
  const addresses = readPeers(peers).map((peer) => addressOf(peer))
  return makeToken(readSecrets(secret), addresses, { name, role: 'operator' }, Date.now())
}
