import { join } from 'node:path'
import { connect } from 'verdict'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { verdict } from '../../../infra/servers/verdict.ts'
import { confirmed } from './backed-up-shop.ts'
import type { Recording } from './recording.ts'
import { type RecordedServers, serveBank, serverNames, storeNames, transfer } from './served-bank.ts'

/**
 * Records the volumes of three stopped servers, their secret, a token of each role, and the stores of their services.
 */
export async function recordServers(recording: Recording): Promise<void> {
  await using cluster = await Cluster.create(serverNames)
  await cluster.start()
  const tokens = {
    service: await cluster.addressFor('north'),
    participant: await cluster.addressFor('south', '--role', 'participant'),
    client: await cluster.addressFor('shop', '--role', 'client'),
    restricted: await cluster.addressFor('kiosk', '--role', 'client', '--calls', 'south'),
    tool: await cluster.addressFor('monitor', '--role', 'tool'),
    operator: await cluster.addressFor('alice', '--role', 'operator'),
  }
  const { id, rate } = await useGroup(cluster.folder, tokens)
  const statuses = await Promise.all(cluster.members.map((server) => server.status()))
  const replicas = statuses.flatMap(({ replica }) => replica ?? [])
  const group = statuses[0]?.group
  if (group === undefined || replicas.length < serverNames.length)
    throw new Error(`A server has no running replica.\n${cluster.logs}`)
  for (const server of cluster.members) {
    if ((await server.stop()) !== 0) throw new Error(`The server ${server.name} did not stop cleanly.\n${cluster.logs}`)
    recording.writeFolder(`servers/${server.name}`, server.data)
  }
  for (const name of storeNames) recording.writeStore(`servers/${name}`, join(cluster.folder, name))
  recording.writeJson<RecordedServers>('servers.json', { secret: cluster.secret, tokens, group, replicas, id, rate })
}

/** Moves `north` to a second store, commits a transfer, and changes a setting. */
async function useGroup(
  folder: string,
  tokens: RecordedServers['tokens'],
): Promise<Pick<RecordedServers, 'id' | 'rate'>> {
  {
    await using beforeTheMove = new AsyncDisposableStack()
    await serveBank('north', join(folder, 'north-left'), tokens.service, beforeTheMove)
  }
  await verdict({ VERDICT_NATS_URL: tokens.operator }, 'store', 'moved', 'north', ...confirmed)
  await using end = new AsyncDisposableStack()
  await serveBank('north', join(folder, 'north'), tokens.service, end)
  await serveBank('south', join(folder, 'south'), tokens.participant, end)
  const client = end.use(await connect({ owner: 'shop', servers: tokens.client }))
  const [id, rate] = [client.newId(), 7]
  await transfer(client, id)
  await client.setting('rate').set(rate)
  return { id, rate }
}
