// At SERIALIZABLE, InnoDB locks what a branch reads, and a prepared branch with a journal row keeps those locks. That
// orders branches by their commits (rule R40). Only a restart or a failover releases the read locks early.
import { createHash, randomBytes } from 'node:crypto'
import type { ParticipantName } from '@verdict/protocol'
import { processClock, sleep } from '@verdict/runtime/internal'
import { waitForEarlierRun } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { branchPrefix } from '../journal/journal.ts'
import { listPrepared } from '../journal/row-lookup.ts'

/** The name of any other branch continues with a hexadecimal digit. */
const mark = 's'

/** A restart ends every session, so a session passes the fence once. */
const generations = new WeakMap<Connection, string>()

/**
 * Waits until the serializable branches of earlier runs of the server have ended. Returns a name for the XA transaction
 * of a new one, which includes the generation of this run and is as long as that of any branch.
 * @throws ResourceRefusal if that takes too long, and what the database throws
 */
export async function passFence(
  connection: Connection,
  participant: ParticipantName,
  lookUp: (list: typeof listPrepared) => ReturnType<typeof listPrepared>,
): Promise<string> {
  const prefix = `${branchPrefix(participant)}${mark}`
  let generation = generations.get(connection)
  if (generation === undefined) {
    generation = await readGeneration(connection)
    const ofThisRun = `${prefix}${generation}`
    await waitForEarlierRun(async () =>
      (await lookUp(listPrepared)).filter((xa) => xa.startsWith(prefix) && !xa.startsWith(ofThisRun)),
    )
    generations.set(connection, generation)
  }
  return `${prefix}${generation}${randomBytes(6).toString('hex')}`
}

// From its lowest bits up, `uuid_short()` has a counter, the second of the server's start, and the server's id.
const selectStart = `
  select cast(uuid_short() >> 24 as char) as started,
    cast((uuid_short() >> 24 & 0xffffffff) = unix_timestamp() as char) as isFirstSecond`

async function readGeneration(connection: Connection): Promise<string> {
  const [row] = await connection.query<{ started: string; isFirstSecond: '0' | '1' }>(selectStart)
  // MariaDB can restart several times in one second. Only a run that outlives its first second has its own generation.
  if (row?.isFirstSecond === '1') await sleep(processClock, 1_000)
  return createHash('sha256').update(`${connection.history} ${row?.started}`).digest('hex').slice(0, 7)
}
