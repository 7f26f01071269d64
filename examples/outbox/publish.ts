import { jetstream } from '@nats-io/jetstream'
import { connect, type NatsConnection } from '@nats-io/transport-node'
import type { DeferredCallContext } from 'verdict'

let connection: Promise<NatsConnection> | undefined

/** Connects on first use, so that the service can start while the broker is down. */
function connected() {
  const servers = process.env['NATS_URL'] ?? 'localhost'
  // By default, the client closes for good after an outage of about 20 seconds.
  connection ??= connect({ servers, maxReconnectAttempts: -1 }).catch((error) => {
    connection = undefined
    throw error
  })
  return connection
}

export async function publish({ subject, data }: { subject: string; data: object }, { key }: DeferredCallContext) {
  await jetstream(await connected()).publish(subject, JSON.stringify(data), { msgID: key })
}
