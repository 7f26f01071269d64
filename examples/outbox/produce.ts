// Publishes an event to Kafka, with the call's key in the header `idempotency-key`. Kafka does not compare these keys,
// so consumers have to ignore duplicates.
import { ProduceAcks, Producer, stringSerializers } from '@platformatic/kafka'
import type { DeferredCallContext } from 'verdict'

const bootstrapBrokers = [process.env['KAFKA_BROKER'] ?? 'localhost:9092']
const kafka = new Producer({ clientId: 'orders', bootstrapBrokers, serializers: stringSerializers })

export async function produce({ topic, data }: { topic: string; data: object }, { key }: DeferredCallContext) {
  const messages = [{ topic, value: JSON.stringify(data), headers: { 'idempotency-key': key } }]
  // By default only the partition's leader confirms a message, so a failover can lose it.
  await kafka.send({ messages, acks: ProduceAcks.ALL })
}
