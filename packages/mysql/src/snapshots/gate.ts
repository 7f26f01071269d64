// The gate at which one-phase commits wait while a snapshot is opened. It consists of named locks (GET_LOCK), which
// need no table and no privilege. A shared row lock would not do: MariaDB releases it at XA PREPARE, before the commit
// is visible and even before XA RECOVER lists it.
//
// Named locks are exclusive, so the gate has an entrance and many slots. A commit holds the entrance only while it
// takes a free slot, and keeps that slot until its session is reset. A snapshot keeps the entrance, and waits until all
// slots are free. Instances of all releases must agree on these names.
import { createHash, randomInt } from 'node:crypto'
import type { ParticipantName } from '@verdict/protocol'

/** The square root of the number of slots. A gate has far more slots than concurrent one-phase commits. */
const slotBase = 32

/**
 * How many slots a commit tries. It waits for the last one, which is needed once in 17 million commits if 64 are in
 * progress.
 */
const slotTries = 6

/**
 * How long a one-phase commit waits at the gate, which is far longer than a snapshot keeps it closed. The gate needs
 * its own timeout, because the branch's lock timeout does not apply to named locks.
 */
export const gateTimeoutS = 10

/**
 * The name of a gate's entrance. Named locks belong to the whole server, so it depends on the identity of the database.
 * It is safe inside SQL quotes.
 */
export function gateOf(identity: string, participant: ParticipantName): string {
  return `verdict-gate_${createHash('sha256').update(`${identity} ${participant}`).digest('hex').slice(0, 16)}`
}

/** SQL: waits until the gate is open, and takes a slot. It is false after a timeout. */
export function passGate(gate: string): string {
  const takeSlot = (_: unknown, index: number): string =>
    `when get_lock('${gate}_${randomInt(slotBase ** 2)}', ${index === slotTries - 1 ? gateTimeoutS : 0}) then 1`
  const hasSlot = `case ${Array.from({ length: slotTries }, takeSlot).join(' ')} else 0 end`
  const leave = `release_lock('${gate}')`
  return `case when get_lock('${gate}', ${gateTimeoutS}) is not true then 0 when ${hasSlot} then ${leave} else ${leave} < 0 end`
}

const digits = `(${Array.from({ length: slotBase }, (_, digit) => `select ${digit} as n`).join(' union all ')})`

/** A query that returns a row while a one-phase commit is in progress. */
export function selectTakenSlot(gate: string): string {
  return `select 1 from ${digits} high, ${digits} low where is_used_lock(concat('${gate}_', high.n * ${slotBase} + low.n)) is not null limit 1`
}
