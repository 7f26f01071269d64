import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { hostname, networkInterfaces } from 'node:os'
import { CommandError, typedName } from '@verdict/admin'
import { withoutLogin } from '@verdict/protocol/internal'
import { maxNameLength, replicaName } from '../replica/replica-id.ts'

const defaultPort = 4222

/** More servers make every commit slower, and an even number tolerates no more failures than one server less. */
const sizes = [1, 3, 5, 7]

/** One server of a group. */
export interface Peer {
  readonly name: string
  readonly host: string
  /** The port for services. The servers reach each other on the next one. */
  readonly port: number
}

/**
 * Reads `--peers`: `[NAME=]HOST[:PORT]` for each server. The result is sorted by name.
 * @throws CommandError
 */
export function readPeers(text: string): readonly Peer[] {
  const items = text
    .replaceAll(/["']/g, '')
    .replaceAll(/\s*=\s*/g, '=')
    .split(/[\s,;]+/)
    .filter((item) => item !== '')
  const peers = items.map(readPeer).toSorted((one, other) => (one.name < other.name ? -1 : 1))
  if (!sizes.includes(peers.length))
    throw new CommandError('usage', `--peers lists ${peers.length} servers, but a group has 1, 3, 5 or 7.`)
  for (const [index, { name, host, port }] of peers.entries()) {
    const earlier = peers.slice(0, index)
    // The id of a replica has room for only the end of a long name.
    if (earlier.some((other) => other.name.slice(-maxNameLength) === name.slice(-maxNameLength)))
      throw new CommandError(
        'usage',
        `Two servers in --peers have the name ${name}. Name each one, as in a=${host}:${port}.`,
      )
    if (earlier.some((other) => other.host === host && Math.abs(other.port - port) < 2))
      throw new CommandError(
        'usage',
        `Two servers in --peers would share a port of ${host}. Each uses its own port and the next one.`,
      )
  }
  return peers
}

function readPeer(text: string): Peer {
  const [, name, bracketed, plain, port = defaultPort] =
    /^(?:([\w-]+)=)?(?:\[([\da-f:.]+)\]|([a-z\d._-]{1,253}))(?::(\d{1,5}))?$/i.exec(text) ?? []
  const host = (bracketed ?? plain)?.toLowerCase()
  const isBadAddress =
    bracketed === undefined ? /^[\d.]+$/.test(plain ?? '') && isIP(plain ?? '') === 0 : isIP(bracketed) !== 6
  if (host === undefined || isBadAddress || Number(port) < 1 || Number(port) > 65_534)
    throw new CommandError(
      'usage',
      `${JSON.stringify(withoutLogin(text))} in --peers cannot be used: expected a host, as in a.example.com, 10.0.0.1:4222 or a=[fd00::1].`,
    )
  const ofHost = isIP(host) ? host.replaceAll(/[.:]+/g, '-') : (host.split('.')[0] ?? host).replaceAll('_', '-')
  return { name: replicaName(name ?? ofHost), host, port: Number(port) }
}

/** @param offset 1 for the port between the servers */
export function addressOf({ host, port }: Pick<Peer, 'host' | 'port'>, offset = 0): string {
  return `${isIP(host) === 6 ? `[${host}]` : host}:${port + offset}`
}

/**
 * Finds this server among the peers: by `--name`, by the name of this machine, or by one of its addresses.
 * @throws CommandError
 */
export async function findSelf(peers: readonly Peer[], given: string | undefined): Promise<Peer> {
  const names = peers.map(({ name }) => name).join(', ')
  if (given !== undefined) {
    const named = peers.find(({ name, host }) => [name, host].includes(typedName(given)))
    if (named !== undefined) return named
    throw new CommandError(
      'usage',
      `--name is ${withoutLogin(typedName(given))}, but the servers in --peers are named ${names}.`,
    )
  }
  const [machine] = hostname().toLowerCase().split('.')
  const byName = peers.filter(
    ({ name, host }) => peers.length === 1 || name === machine || host.split('.')[0] === machine,
  )
  const [self, another] = byName.length > 0 ? byName : await onThisMachine(peers)
  if (self !== undefined && another === undefined) return self
  throw new CommandError('usage', `It is not clear which of the servers ${names} this machine is. Add --name.`)
}

async function onThisMachine(peers: readonly Peer[]): Promise<readonly Peer[]> {
  const own = Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.map(({ address }) => address))
  const resolved = await Promise.all(peers.map(({ host }) => lookup(host, { all: true }).catch(() => [])))
  return peers.filter((_, index) => resolved[index]?.some(({ address }) => own.includes(address)))
}
