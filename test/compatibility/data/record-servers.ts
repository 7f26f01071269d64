import { join } from 'node:path'
import { connect } from 'verdict'
import { verdict } from '../../../infra/servers/verdict.ts'
import { Fleet } from '../../processes/server/servers.ts'
import { confirmed } from './backed-up-shop.ts'
import type { Recording } from './recording.ts'
import { type RecordedServers, serveBank, serverNames, storeNames, transfer } from './served-bank.ts'

/** Records the volumes of three stopped servers, their secret, a token of each role, and the stores of their services. */
export async function recordServers(recording: Recording): Promise<void> {
  await using fleet = await Fleet.create(...serverNames)
  await fleet.start()
  const tokens = {
    service: await fleet.token('north'),
    participant: await fleet.token('south', '--role', 'participant'),
    client: await fleet.token('shop', '--role', 'client'),
    restricted: await fleet.token('kiosk', '--role', 'client', '--calls', 'south'),
    tool: await fleet.token('monitor', '--role', 'tool'),
    operator: await fleet.token('alice', '--role', 'operator'),
  }
  const { id, rate } = await useGroup(fleet.folder, tokens)
  const statuses = await Promise.all(fleet.servers.map((server) => server.status()))
  const replicas = statuses.flatMap(({ replica }) => replica ?? [])
  const group = statuses[0]?.group
  if (group === undefined || replicas.length < serverNames.length)
    throw new Error(`A server has no running replica.\n${fleet.logs}`)
  for (const server of fleet.servers) {
    if ((await server.stop()) !== 0) throw new Error(`The server ${server.name} did not stop cleanly.\n${fleet.logs}`)
    recording.writeFolder(`servers/${server.name}`, server.data)
  }
  for (const name of storeNames) recording.writeStore(`servers/${name}`, join(fleet.folder, name))
  recording.writeJson<RecordedServers>('servers.json', { secret: fleet.secret, tokens, group, replicas, id, rate })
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
