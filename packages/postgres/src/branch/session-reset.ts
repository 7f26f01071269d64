import type { PoolDifference, SharedSession } from '@verdict/sql'
import { quoted } from '../server/roles.ts'
import type { SettingChanges } from './setting-changes.ts'
import { writesOrLocks } from './statement.ts'

/** The command tags of RESET ALL and DISCARD ALL. */
export type ResetCommand = 'RESET' | 'DISCARD'

/** Returns the command of a statement that resets the whole session, as a pool wrapper does between two users. */
export function resetCommand(text: string): ResetCommand | undefined {
  return /^\s*(reset|discard)\s+all\s*(?:;\s*)?$/i.exec(text)?.[1]?.toUpperCase() as ResetCommand | undefined
}

/** The settings that `beginBranch` makes, and that the branch needs until its end. */
const branchSettings = [
  'verdict.branch',
  'lock_timeout',
  'idle_in_transaction_session_timeout',
  'tcp_user_timeout',
  'tcp_keepalives_idle',
  'tcp_keepalives_interval',
]

/** The settings behind SET SESSION CHARACTERISTICS. */
const characteristics = ['default_transaction_read_only', 'default_transaction_isolation']

const inheritedAfterReset: PoolDifference = {
  problem:
    'A client has reset its session, but got a setting of another client, such as a tenant. Both were checked out at the same time, and in a Verdict transaction they use one connection. At worst, a query reads or changes the rows of another tenant.',
  remedy: 'Release one client before you take the next.',
}

/**
 * Translates a client's RESET ALL or DISCARD ALL, which would otherwise also remove the settings of the branch. It
 * removes what clients have set for the session, and keeps what was set for the whole branch, such as a tenant that the
 * operation has chosen through `sql`.
 */
export class SessionReset {
  /** Whether a client has changed the session. Otherwise there is nothing to reset. */
  isNeeded = false
  /** Undefined once a setting that must be kept has an unknown name. */
  #kept: Set<string> | undefined = new Set(['default_transaction_read_only'])
  /** The names of the settings that clients have made since the last reset that was sent. */
  readonly #present = new Set<string>()
  /** The names of the settings that each client has made. */
  readonly #own = new WeakMap<object, ReadonlySet<string>>()
  /** The clients that have asked for a reset. */
  readonly #requests = new WeakSet<object>()

  /** Records that a client expects no settings of other clients from now on. */
  noteRequest(client: object): void {
    this.#requests.add(client)
  }

  /** Records that the settings of all clients are removed. */
  noteSent(): void {
    this.#present.clear()
  }

  /**
   * Reports a statement that uses tables under another client's setting, although its own client has asked for a reset.
   * The reset is not repeated, because that would also remove those of the client's settings whose names are unknown.
   * @throws BranchMisuseError
   */
  checkInherited(client: object, text: string, shared: SharedSession): void {
    if (!this.#requests.has(client) || [...this.#present].every((name) => this.#own.get(client)?.has(name))) return
    if (writesOrLocks(text) || /\bfrom\b/i.test(text)) shared.check(inheritedAfterReset)
  }

  /** Records what a statement or a function changes. Without a client, the operation has sent the statement. */
  note(changes: SettingChanges, client: object | undefined, isInTransaction: boolean): void {
    const { local, isComplete, isLocal } = changes
    const lasting = changes.lasting.flatMap((name) => (name === 'characteristics' ? characteristics : name))
    if (client !== undefined) {
      this.isNeeded ||= !isLocal || local.length === 0
      for (const name of lasting) {
        this.#kept?.delete(name)
        this.#present.add(name)
        this.#own.set(client, new Set(this.#own.get(client)).add(name))
      }
    }
    if (isInTransaction) return
    for (const name of client === undefined ? [...local, ...lasting] : local) this.#kept?.add(name)
    if (!isComplete && (client === undefined || isLocal)) this.#kept = undefined
  }

  /** The statement to send in place of the command. Undefined if no statement can keep the settings of the branch. */
  statementFor(command: ResetCommand, role: string): string | undefined {
    if (this.#kept === undefined) return undefined
    const names = [...branchSettings, ...this.#kept].join()
    return `do $verdict$
      declare kept jsonb := (select jsonb_object_agg(name, current_setting(name, true)) from unnest('{${names}}'::text[]) as name);
      begin
        reset all;
        ${command === 'DISCARD' ? `set role ${quoted(role)};` : ''}
        perform set_config(key, value, true) from jsonb_each_text(kept) where value <> current_setting(key, true);
      end $verdict$`
  }
}
