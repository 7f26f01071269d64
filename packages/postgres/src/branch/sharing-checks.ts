import { isDeepStrictEqual } from 'node:util'
import { surroundingWork } from '@verdict/participant/internal'
import { type Reason, reasonCodes } from '@verdict/protocol'
import { attempt, differences, type PoolDifference, reason, type SharedSession } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { reasonOf } from '../connection/error-reason.ts'
import {
  functionsIn,
  readsLastValue,
  releasesAdvisoryLock,
  setConfig,
  setsSession,
  settersIn,
  takesNextValue,
  usesSessionLock,
  writesOrLocks,
} from './statement.ts'

/** Looks for the ways in which statements behave differently than on a pool, because all clients of a branch use one session. */
export class SharingChecks {
  readonly #shared: SharedSession
  /** Functions by which a client may have changed settings while another one worked. */
  readonly #sharedSetters = new Set<string>()
  /** Functions that were called through the pool inside the transaction of a client, and the operation that called them. */
  readonly #calledByGuests = new Set<string>()
  #guestOperation: string | undefined
  /** The clients that have written, and the one that wrote last. They share what `lastval` returns. */
  readonly #writers = new WeakSet<object>()
  #lastWriter: object | undefined
  /** The last statement with which each client has changed a setting of the session, and the last of all these. */
  readonly #settings = new WeakMap<object, object>()
  #lastSetting: object | undefined

  constructor(shared: SharedSession) {
    this.#shared = shared
  }

  /**
   * Checks a statement that is about to be sent.
   * @param hasWritten whether the branch has changed rows
   * @throws BranchMisuseError in strict mode, if its result may differ
   */
  check(client: object | undefined, text: string, values: unknown, hasWritten: boolean): void {
    const writes = writesOrLocks(text)
    const lastWriter = this.#lastWriter
    const movesSequences = writes || takesNextValue(text)
    if (movesSequences) this.#lastWriter = client
    if (client === undefined && !this.#shared.isHeld) return
    const [isSetting, isLock] = [setsSession(text), usesSessionLock(text)]
    const overlap = this.#shared.note(client, {
      text,
      values,
      setters: settersIn(text),
      isLasting: isSetting || isLock,
    })
    for (const name of overlap.sharedSetters) this.#sharedSetters.add(name)
    if (overlap.isGuest && isLock) this.#shared.check(sharedAdvisoryLock)
    if (overlap.isInsideTransaction && writes) this.#shared.check(differences.guestWrite)
    else if (overlap.isInsideTransaction) {
      this.#guestOperation = surroundingWork()?.what
      for (const name of functionsIn(text)) this.#calledByGuests.add(name)
    }
    if (client === undefined) return
    this.#checkSetting(client, isSetting ? { text, values } : undefined)
    if (lastWriter !== client && this.#writers.has(client) && readsLastValue(text)) this.#shared.check(sharedLastValue)
    if (hasWritten && releasesAdvisoryLock(text)) this.#shared.check(earlyUnlock)
    if (movesSequences) this.#writers.add(client)
  }

  /** A connection of postgres.js is never released, so others cannot wait for it. It must not go on after another one has replaced its setting. */
  #checkSetting(client: object, setting: object | undefined): void {
    if (setting !== undefined) {
      this.#settings.set(client, setting)
      this.#lastSetting = setting
    }
    const clientSetting = this.#settings.get(client)
    if (clientSetting !== undefined && !isDeepStrictEqual(clientSetting, this.#lastSetting))
      this.#sharedSetters.add(setConfig)
  }

  /** Reads from the server what the functions do that were called while another client held the session. Usually there are none. */
  async findRefusal(connection: Connection): Promise<Reason | undefined> {
    if (this.#sharedSetters.size + this.#calledByGuests.size === 0) return undefined
    const matches = async (text: string, names: ReadonlySet<string>): Promise<boolean | undefined> =>
      names.size > 0 && (await connection.query<{ found: boolean }>({ text, values: [[...names]] })).rows[0]?.found
    const found = await attempt(
      Promise.all([matches(changesSettings, this.#sharedSetters), matches(mayWrite, this.#calledByGuests)]),
    )
    if (found instanceof Error) return reasonOf(found)
    const [hasSharedSettings, mayHaveWritten] = found
    if (hasSharedSettings) return settingsMixed
    if (mayHaveWritten) this.#shared.report(differences.guestWrite, this.#guestOperation)
    return this.#shared.refusal
  }
}

const settingsMixed = reason(
  reasonCodes.operationFailed,
  'Code used the pool while another client had changed settings (by SET, set_config or a function), such as the tenant of row-level security. In a Verdict transaction both use one connection, and would share these settings. Pass the open transaction or client to the query, run the query after that client is released, or make the setting once for the whole operation with sql.query.',
  false,
)

const sharedLastValue: PoolDifference = {
  problem:
    'lastval or currval was called after another client had written. In a Verdict transaction all clients use one connection, so the value may belong to the row of the other client.',
  remedy: 'Get the generated value with INSERT … RETURNING.',
}

const sharedAdvisoryLock: PoolDifference = {
  problem:
    'An advisory lock was used while another client was in use. In a Verdict transaction both use one connection, so the lock does not exclude that client.',
  remedy: 'Release one client before the next takes the lock, or lock a row in a transaction.',
}

const earlyUnlock: PoolDifference = {
  problem:
    'pg_advisory_unlock was called after a write. The write becomes visible only when the Verdict transaction commits, so the next holder of the lock may not see it.',
  remedy: 'Take the lock with pg_advisory_xact_lock, which lasts until the outcome.',
}

/** SQL: the source of a function. One with a standard SQL body (BEGIN ATOMIC) has only a parsed form. */
const source = (name: string): string =>
  `case when ${name}.prosrc = '' then pg_get_functiondef(${name}.oid) else ${name}.prosrc end`

/**
 * SQL: whether one of these functions changes settings, by `set_config`, or by a SET that begins a statement or a text that it executes.
 * Functions that it calls are included.
 */
const changesSettings = String.raw`
  with recursive called as (
    select oid, proname, ${source('pg_proc')} as source from pg_proc where proname = any($1::text[])
    union
    select next.oid, next.proname, ${source('next')}
    from called, regexp_matches(called.source, '([[:alnum:]_$]+)"?\s*\(', 'g') as name, pg_proc as next
    where next.proname in (name[1], lower(name[1]))
  )
  select exists (
    select from called where proname = '${setConfig}' or source ~* '([;''(]"?|\m(begin|then|else|loop))(\s|--[^\n]*\n)*(re)?set\M'
  ) as found`

/** SQL: whether one of these functions may write or lock rows. PostgreSQL's own volatile functions do neither, except those for advisory locks. */
const mayWrite = `
  select exists (
    select from pg_proc where proname = any($1::text[]) and provolatile = 'v' and (oid >= 16384 and prolang > 13 or proname ~ 'advisory')
  ) as found`
