import { existsSync } from 'node:fs'
import { envOf } from '@verdict/runtime'
import { serverVariables } from '../replica/configuration.ts'
import { type StoreLocation, storeLocation } from '../store/store-location.ts'
import { readSecrets, secretVariable } from './access/secret.ts'
import { makeToken } from './access/tokens.ts'
import { addressOf, readPeers } from './peers.ts'

/**
 * Returns an operator's token if the environment has the secret and the peers, as the container of a server does.
 * @param warn is called if one of them is empty
 * @throws CommandError if one of them cannot be read
 */
export function tokenOfMachine(
  environment: NodeJS.ProcessEnv,
  name: string,
  warn: (message: string) => void,
): string | undefined {
  const { [serverVariables.peers]: peers, [secretVariable]: secret, [serverVariables.nats]: nats } = envOf(environment)
  if (nats !== undefined || (peers ?? secret) === undefined) return undefined
  if (peers === undefined || secret === undefined) {
    const empty = peers === undefined ? serverVariables.peers : secretVariable
    if (empty in environment)
      warn(`${empty} is empty, so this command uses the default address instead of the servers.`)
    return undefined
  }
  const addresses = readPeers(peers).map((peer) => addressOf(peer))
  return makeToken(readSecrets(secret), addresses, { name, role: 'operator' }, Date.now())
}

/**
 * Returns the store of the server on this machine, if the environment has its volume and the peers.
 * @throws CommandError if the peers cannot be read
 */
export function storeOfMachine(environment: NodeJS.ProcessEnv): StoreLocation | undefined {
  const { [serverVariables.peers]: peers, [serverVariables.data]: data } = envOf(environment)
  if (peers === undefined || data === undefined) return undefined
  const [store, another] = readPeers(peers)
    .map(({ name }) => storeLocation(data, name))
    .filter(({ dataFolder }) => existsSync(dataFolder))
  return another === undefined ? store : undefined
}
