import { type KeyClaim, ResourceRefusal } from '@verdict/participant'
import { reasonCodes } from '@verdict/protocol'
import { attempt, droppedTables, reason, type SessionPools, warnOfLoss } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'
import { schemaCommand } from '../journal/migrate.ts'
import { version } from '../journal/schema.ts'
import { warnIfPublished } from '../server/publications.ts'
import { queryOf } from '../server/server-settings.ts'
import { confirmKey } from './claim.ts'
import { createKeyTable } from './key-rows.ts'

const table = 'verdict.idempotency_key'

/** How long the creation waits for another instance that is creating the table too. */
const createTimeoutMs = 3_000

const selectRights = `select bool_and(has_table_privilege(to_regclass('${table}'), name)) as "mayUse"
  from unnest(array['select', 'insert', 'update', 'delete']) as name`

/** Creates the table of keys at an instance's first claim, and again if the table is dropped. */
export class KeyTable {
  readonly #sessions: SessionPools<Connection>
  #ready: Promise<void> | undefined

  constructor(sessions: SessionPools<Connection>) {
    this.#sessions = sessions
  }

  /**
   * Calls `work` once the table exists.
   * @throws ResourceRefusal if the role may not create or use the table
   */
  async use<T>(work: () => Promise<T>): Promise<T> {
    const ready = this.#ensure()
    await ready
    try {
      return await work()
    } catch (error) {
      if (sqlState(error) === sqlStates.undefinedTable) warnOfLoss(droppedTables([table]))
      else if (sqlState(error) !== sqlStates.insufficientPrivilege) throw error
      if (this.#ready === ready) this.#ready = undefined
      await this.#ensure()
      return await work()
    }
  }

  /** Runs `confirmKey` on a session of phase two, whose commits wait for the standby. */
  confirm(hash: string): Promise<KeyClaim> {
    return this.#sessions.runLookup((connection) => confirmKey(connection, hash), { kind: 'busy' })
  }

  #ensure(): Promise<void> {
    this.#ready ??= this.#sessions.runPhaseTwo(ensureTable).catch((error: unknown) => {
      this.#ready = undefined
      throw error
    })
    return this.#ready
  }
}

async function ensureTable(connection: Connection): Promise<void> {
  if ((await mayUse(connection)) ?? (await create(connection))) return
  const { role } = connection
  const message = `Idempotency keys need the table ${table}, which the role ${role} may not create or use. Have the owner of Verdict's tables run the SQL that ${schemaCommand(version, role)} prints.`
  throw new ResourceRefusal(reason(reasonCodes.resourceRefused, message, false))
}

/** Undefined if the table does not exist. */
async function mayUse(connection: Connection): Promise<boolean | undefined> {
  return (await connection.query<{ mayUse: boolean | null }>({ text: selectRights })).rows[0]?.mayUse ?? undefined
}

/** Returns whether the role may use the table afterwards. */
async function create(connection: Connection): Promise<boolean> {
  const failure = await attempt(connection.script([`set local lock_timeout = ${createTimeoutMs}`, createKeyTable]))
  if (failure instanceof Error) {
    const found = await mayUse(connection) // another instance may have been faster
    if (found === undefined && sqlState(failure) !== sqlStates.insufficientPrivilege) throw failure
    return found === true
  }
  await warnIfPublished(queryOf(connection), [table], version)
  return true
}
