import type { Resource } from '@verdict/participant'
import { type InstanceId, makeToken, type Token } from '@verdict/protocol'
import { systemClock, systemRandom } from '@verdict/runtime'
import { SimulatedDatabase } from './simulated-resource/database.ts'
import { watchedResource } from './simulated-resource/resource.ts'
import type { SimulatedSession } from './simulated-resource/table.ts'
import type { SimulatedValue } from './simulated-resource/tables.ts'

/** An in-memory resource. Tests can inspect it with `value(key)` and `prepared()`. */
export interface MemoryResource extends Resource<SimulatedSession> {
  /** A committed value. */
  value(key: string): SimulatedValue | undefined
  /** How many branches are prepared and wait for their outcome. */
  prepared(): number
}

/**
 * Creates an in-memory table that survives restarts of a service under test. Create a new `memoryResource(database)`
 * for each start of the service.
 * @param values the initial contents of the table
 */
export function memoryDatabase(values: Readonly<Record<string, SimulatedValue>> = {}): SimulatedDatabase {
  const id = makeToken<Token>(systemRandom.bytes(12))
  const text = `the database ${id} in the memory of a process`
  const identity = { place: id, lineage: id, endsWithProcess: true, text } as const
  return new SimulatedDatabase({ clock: systemClock, random: systemRandom, faults, values, identity })
}

const faults = { latencyMs: [0, 0], flushMs: [0, 0], noticeMs: [0, 0] } as const

/**
 * Creates a resource for tests that stores one table in memory. It replies immediately and never fails. It has real
 * locks and transactions, but nothing is durable.
 * @param held the initial contents of the table, or a `memoryDatabase`. Without this argument the database has no
 * identity, so you can test several releases of a service side by side if their operations store nothing.
 * Deadlocks across services are then not detected, and end with a lock timeout.
 */
export function memoryResource(held?: SimulatedDatabase | Readonly<Record<string, SimulatedValue>>): MemoryResource {
  const database =
    held instanceof SimulatedDatabase
      ? held
      : held === undefined
        ? new SimulatedDatabase({ clock: systemClock, random: systemRandom, faults })
        : memoryDatabase(held)
  const instance = makeToken<InstanceId>(systemRandom.bytes(12))
  return Object.assign(watchedResource(database, { clock: systemClock, instance, reportsLockWaits: true }), {
    value: (key: string) => database.value(key),
    prepared: () => database.prepared().length,
  })
}
