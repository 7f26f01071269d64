// Stands in for a stream of NATS JetStream, which the broker of `verdict dev` may lack. It acknowledges events and
// stores nothing.
import { connect } from '@nats-io/transport-node'

/** Starts to acknowledge the events on `orders.>`, and prints each one. */
export async function startStream(servers: string) {
  const nats = await connect({ servers })
  const received = Promise.withResolvers<void>()
  let seq = 0
  nats.subscribe('orders.>', {
    callback(_error, message) {
      console.log(`  stream: ${message.subject} ${message.string()}, id ${message.headers?.get('Nats-Msg-Id')}`)
      seq += 1
      message.respond(JSON.stringify({ stream: 'orders', seq }))
      received.resolve()
    },
  })
  await nats.flush()
  return { received: received.promise, stop: () => nats.close() }
}
