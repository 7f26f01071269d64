import { existsSync } from 'node:fs'
import { envOf } from '@verdict/runtime'
import { serverVariables } from '../replica/configuration.ts'
import { type StoreLocation, storeLocation } from '../store/store-location.ts'
import { readSecrets, secretVariable } from './access/secret.ts'
import { makeToken } from './access/tokens.ts'
import { addressOf, readPeers } from './peers.ts'

/**
 * Returns an operator's token if the environment has the secret and the peers, as the container of a server does.
 * @throws CommandError if one of them cannot be read
 */
export function tokenOfMachine(environment: NodeJS.ProcessEnv, name: string): string | undefined {
  const peers = environment[serverVariables.peers]
  const secret = environment[secretVariable]
  if (!peers || !secret || environment[serverVariables.nats]) return undefined
  const addresses = readPeers(peers).map((peer) => addressOf(peer))
  return makeToken(readSecrets(secret), addresses, { name, role: 'operator' }, Date.now())
}

/** Returns the variable that keeps `tokenOfMachine` from making a token, if it is set but empty. */
export function emptyVariableOfMachine(environment: NodeJS.ProcessEnv): string | undefined {
  const filled = envOf(environment)
  if ('VERDICT_NATS_URL' in filled || serverVariables.nats in filled) return undefined
  const [missing, another] = [serverVariables.peers, secretVariable].filter((name) => !(name in filled))
  return missing !== undefined && another === undefined && missing in environment ? missing : undefined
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
