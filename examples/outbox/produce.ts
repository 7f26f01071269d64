import { Producer, stringSerializers } from '@platformatic/kafka'
import type { DeferredCallContext } from 'verdict'

const bootstrapBrokers = [process.env['KAFKA_BROKER'] ?? 'localhost:9092']
const kafka = new Producer({ clientId: 'orders', bootstrapBrokers, serializers: stringSerializers })

export async function produce({ topic, data }: { topic: string; data: object }, { key }: DeferredCallContext) {
  await kafka.send({ messages: [{ topic, value: JSON.stringify(data), headers: { 'idempotency-key': key } }] })
}
