import { jetstream } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import type { DeferredCallContext } from 'verdict'

const events = jetstream(await connect({ servers: process.env['NATS_URL'] ?? 'localhost' }))

export async function publish({ subject, data }: { subject: string; data: object }, { key }: DeferredCallContext) {
  await events.publish(subject, JSON.stringify(data), { msgID: key })
}
