import { ResourceRefusal } from '@verdict/participant'
import { reasonCodes } from '@verdict/protocol'
import { reason } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'
import { beginSerializable, readJournal, touchJournal } from './statements.ts'

const unsupported = reason(
  reasonCodes.callNotAllowed,
  "This database server does not detect conflicts as PostgreSQL does, so it does not support isolationLevel: 'serializable'. Remove the option, and lock what you read.",
  false,
)

/**
 * Tests the two undocumented behaviours on which anchors rest: an empty sample locks its table, and a prepared READ
 * WRITE transaction counts as a writer although it wrote nothing. If both hold, an anchor makes the server abort a
 * branch that has a single conflict. Neither session leaves a row.
 * @throws ResourceRefusal if the branch commits, and what the database throws
 */
export async function testAnchor(branch: Connection, writer: Connection): Promise<void> {
  let isOpen = true
  try {
    await branch.script([beginSerializable, readJournal, ...touchJournal()])
    await writer.script([beginSerializable, ...touchJournal(), 'commit'])
    isOpen = false
    await branch.script(['commit'])
  } catch (error) {
    if (sqlState(error) === sqlStates.serializationFailure) return
    throw error
  } finally {
    if (isOpen) await branch.script(['rollback']).catch(() => branch.destroy())
  }
  throw new ResourceRefusal(unsupported)
}
