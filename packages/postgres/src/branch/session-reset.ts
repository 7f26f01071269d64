import { quoted } from '../server/roles.ts'
import type { SettingChanges } from './setting-changes.ts'

/** The command tags of RESET ALL and DISCARD ALL. */
type ResetCommand = 'RESET' | 'DISCARD'

/** Returns the command of a statement that resets the whole session, as a pool wrapper does between two users. */
export function resetCommand(text: string): ResetCommand | undefined {
  return /^\s*(reset|discard)\s+all\s*;?\s*$/i.exec(text)?.[1]?.toUpperCase() as ResetCommand | undefined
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

/** A client's reset, which is repeated if the client would otherwise get the settings of another one. */
export interface ResetRequest {
  readonly command: ResetCommand
  /** The settings that the client has made since, while its reset had to wait. */
  readonly own: readonly string[]
  /** How many changes of the session the reset has removed. */
  readonly changes: number
}

/**
 * Translates a client's RESET ALL or DISCARD ALL, which would otherwise also remove the settings of the branch. It
 * removes what clients have set for the session, and keeps what was set for the whole branch, such as a tenant that the
 * operation has chosen through `sql`.
 */
export class SessionReset {
  /** How often clients have changed the session. */
  #changes = 0
  readonly #requests = new WeakMap<object, ResetRequest>()
  /** Undefined once a setting that must be kept has an unknown name. */
  #kept: Set<string> | undefined = new Set(['default_transaction_read_only'])

  /** Whether a client has changed the session. Otherwise there is nothing to reset. */
  get isNeeded(): boolean {
    return this.#changes > 0
  }

  /** Records that a client expects a clean session from now on. */
  noteRequest(client: object, request: ResetRequest, isSkipped: boolean): void {
    if (request.own.length > 0) this.#requests.delete(client)
    else this.#requests.set(client, isSkipped ? request : { ...request, changes: this.#changes })
  }

  /** The client's reset, if it must be repeated because the session has settings of other clients. */
  dueFor(client: object): ResetRequest | undefined {
    const request = this.#requests.get(client)
    return request && request.changes < this.#changes ? request : undefined
  }

  /** Records what a statement or a function changes. Without a client, the operation has sent the statement. */
  note(changes: SettingChanges, client: object | undefined, isInTransaction: boolean): void {
    const { local, isComplete, isLocal } = changes
    const lasting = changes.lasting.flatMap((name) => (name === 'characteristics' ? characteristics : name))
    if (client !== undefined) {
      if (!isLocal || local.length === 0) {
        // A client with settings holds the session, so `SharingChecks` protects it from later changes by others.
        const due = isComplete && this.dueFor(client)
        if (due) this.#requests.set(client, { ...due, own: [...due.own, ...lasting] })
        else this.#requests.delete(client)
        this.#changes += 1
      }
      for (const name of lasting) this.#kept?.delete(name)
    }
    if (isInTransaction) return
    for (const name of client === undefined ? [...local, ...lasting] : local) this.#kept?.add(name)
    if (!isComplete && (client === undefined || isLocal)) this.#kept = undefined
  }

  /** The statement to send in place of the command. Undefined if no statement can keep the settings of the branch. */
  statementFor({ command, own }: ResetRequest, role: string): string | undefined {
    if (this.#kept === undefined) return undefined
    const names = [...branchSettings, ...this.#kept, ...own].join()
    return `do $verdict$
      declare kept jsonb := (select jsonb_object_agg(name, current_setting(name, true)) from unnest('{${names}}'::text[]) as name);
      begin
        reset all;
        ${command === 'DISCARD' ? `set role ${quoted(role)};` : ''}
        perform set_config(key, value, true) from jsonb_each_text(kept) where value <> current_setting(key, true);
      end $verdict$`
  }
}
