// Publishes an event to NATS JetStream. The stream needs a separate NATS server (`nats-server -js`), because Verdict's
// servers do not support JetStream. Install the same version of both packages from @nats-io.
//
// The call's key is the message id, but JetStream drops a duplicate only within the stream's `duplicate_window` of 2
// minutes by default. A retry can come hours later, so consumers must also ignore an id that they have seen.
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
