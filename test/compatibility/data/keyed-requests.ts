/// <reference lib="esnext.temporal" />
/** The requests whose idempotency keys are recorded. Add new ones under new names, and never change one. */
import { Exclude } from 'class-transformer'
import { type IdempotencyOptions, type RunningService, startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { everyKind } from './samples.ts'

/** The id of each request's transaction, by the request's name. */
export type RequestIds = Readonly<Record<string, string>>

/** The contents of `keys.json`. */
export type RecordedKeys = Readonly<Record<'PostgreSQL' | 'MariaDB' | 'LMDB', RequestIds>>

class Order {
  readonly placedAt = new Date(0)
  readonly cents = 90n
}

/** A replay finds this class by its name, so that a serializer still hides the password. */
class Customer {
  readonly name = 'Alice'
  readonly password = 'hidden'
}
Exclude()(Customer.prototype, 'password')

/** A subclass without rules is stored under the name of its base class. */
class Guest extends Customer {}

/** A replay needs this class for its `toJSON` and for its decorator. */
class Member {
  readonly name = 'Bob'
  readonly password = 'hidden'

  toJSON(): object {
    return { member: this.name }
  }
}
Exclude()(Member.prototype, 'password')

/** One value of each form in which Temporal is stored. */
const temporalValues = [
  Temporal.PlainDate.from('2026-02-28'),
  Temporal.Duration.from({ milliseconds: 1_500 }),
  Temporal.ZonedDateTime.from('1970-01-01T00:00[Africa/Monrovia]'), // its offset has seconds
]

/** Large enough that code which hashes in pieces needs several. */
const upload = Uint8Array.from({ length: 70_001 }, (_, index) => index % 251)

/** Each has a kind of key or fingerprint that is hashed in its own way, or a result with its own class. */
export const keyedRequests: Readonly<Record<string, IdempotencyOptions>> = {
  'no fingerprint': { idempotencyKey: 'order-1' },
  'a number as key': { idempotencyKey: 2, fingerprint: null },
  'escaped text': { idempotencyKey: '"3 €"\n\ud83d', fingerprint: '\\ \u0000 😀 \ud83d' },
  'unsorted fields': { idempotencyKey: 'order-4', fingerprint: { b: [{ z: 1, Z: 2 }, undefined], a: {}, 10: 1, 9: 2 } },
  'every kind of value': { idempotencyKey: 'order-5', fingerprint: everyKind },
  classes: { idempotencyKey: 'order-6', fingerprint: [new Order(), new URL('https://example.com/orders')] },
  iterables: { idempotencyKey: 'order-7', fingerprint: [new URLSearchParams('b=1&a=2'), Float64Array.of(1.5, -0)] },
  'a Buffer': { idempotencyKey: 'order-8', fingerprint: Buffer.from(upload) },
  'other bytes': { idempotencyKey: 'order-9', fingerprint: [upload.subarray(1), upload.buffer, Buffer.alloc(0)] },
  entities: { idempotencyKey: 'order-10' },
  'a subclass of an entity': { idempotencyKey: 'order-11' },
  'an entity with toJSON': { idempotencyKey: 'order-12' },
  'values of Temporal': { idempotencyKey: 'order-13' },
}

/** What the callback of a request returns. */
export function resultOf(name: string): unknown {
  if (name === 'entities') return { buyer: new Customer(), recipients: [new Customer()] }
  if (name === 'a subclass of an entity') return new Guest()
  if (name === 'an entity with toJSON') return new Member()
  if (name === 'values of Temporal') return temporalValues
  return name === 'no fingerprint' ? undefined : { name, ...(name === 'every kind of value' && everyKind) }
}

/** A century, so that the recorded keys do not expire. */
export const keyRetentionMs: number = 100 * 365 * 86_400_000

/** Starts the service that owns the keys, until `end` is disposed. */
export async function startKeyedService(database: object, end: AsyncDisposableStack): Promise<RunningService> {
  const { world } = end.use(await startInProcess())
  return end.use(await startService({ name: 'orders', database, world, settings: { keyRetentionMs }, signals: [] }))
}
