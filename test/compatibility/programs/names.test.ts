import { expect, test } from 'vitest'
import * as client from './names/client.ts'
import * as coordinator from './names/coordinator.ts'
import * as lmdb from './names/lmdb.ts'
import * as participant from './names/participant.ts'
import * as postgres from './names/postgres.ts'
import * as protocol from './names/protocol.ts'
import * as protocolTelemetry from './names/protocol-telemetry.ts'
import * as raft from './names/raft.ts'
import * as runtime from './names/runtime.ts'
import * as runtimeSimulated from './names/runtime-simulated.ts'
import * as telemetry from './names/telemetry.ts'
import * as testing from './names/testing.ts'

// The compiler sees that the types are there, and those of @verdict/cli, which has nothing else.
test.each(
  Object.entries({
    client,
    coordinator,
    lmdb,
    participant,
    postgres,
    protocol,
    protocolTelemetry,
    raft,
    runtime,
    runtimeSimulated,
    telemetry,
    testing,
  }),
)('%s exports every name that it did', (_, names: object) => {
  const found = Object.entries(names)
  expect(found.length).toBeGreaterThan(0)
  expect(found.filter(([, value]) => value === undefined)).toEqual([])
})
