import {
  Empty,
  headers,
  type MsgHdrs,
  type NatsConnection,
  type PermissionViolationError,
} from '@nats-io/transport-node'
import { matches } from '../subject-syntax.ts'
import { nowMs, setImmediate, setTimeout } from '../timers.ts'

/** The subjects that a role needs at NATS, with `*` for any token and a last `>` for the rest. */
export interface NatsPermissions {
  /** The role, as in "a replica". */
  readonly holder: string
  readonly publish: readonly string[]
  readonly subscribe: readonly string[]
  /** Subjects without which the role still works. */
  readonly dispensable: readonly string[]
}

/** The operation that needs the permission, as named in the server's errors. */
type Act = PermissionViolationError['operation']

interface Need {
  readonly act: Act
  readonly subject: string
  readonly holder: string
  readonly isDispensable: boolean
}

/** Least time between two checks while a permission is missing, because the server logs each refusal. */
const recheckMs = 1_000

/**
 * Interval of the checks after `lacking` has reported something, so that a granted permission is noticed even if
 * `lacking` is seldom called.
 */
const watchMs = 5_000

/** Replaces wildcards when a permission is tested. No name is equal to it, so the subject has no other user. */
const placeholder = '_'

/** Marks test messages as the server marks subjects without a subscriber. Buses of every version then ignore them. */
export const noRespondersHeaders: MsgHdrs = headers(503, 'Unheard')

type RefusedUse =
  /**
   * NATS does not allow this user to subscribe to a subject that `serve` or `connect` needs. Grant the permissions that
   * the message lists: docs/operate/security.md#missing-permissions.
   */
  | 'may-not-listen'
  /**
   * NATS does not allow this user to publish to a subject that `serve` or `connect` needs. Grant the permissions that
   * the message lists.
   */
  | 'may-not-publish'

const tokenRemedy =
  '. A token works only for its own name, role and --calls, and in the namespace of the servers. Make one for this name with `verdict token NAME`'

/** The login of a connection. */
interface Login {
  /** Its description for messages, if there is a login. */
  readonly loginName: string | undefined
  readonly isToken: boolean
}

/** The server refuses this connection a subject. */
export class NatsPermissionError extends Error {
  override readonly name = 'NatsPermissionError'
  readonly code: RefusedUse
  /** Whether the login is a token of `verdict token`. Advice about NATS users would then mislead. */
  readonly isToken: boolean

  constructor(
    needs: readonly Pick<Need, 'act' | 'subject'>[],
    { loginName = 'this connection', isToken }: Login,
    holder?: string,
    cause?: unknown,
  ) {
    const subjects = (wanted: Act): string =>
      needs.flatMap(({ act, subject }) => (act === wanted ? subject : [])).join(', ')
    const published = subjects('publish')
    const subscribed = subjects('subscription')
    const acts = [published && `publish on ${published}`, subscribed && `subscribe to ${subscribed}`]
      .filter(Boolean)
      .join(', nor ')
    const remedy =
      holder === undefined
        ? '. Give it this permission'
        : `, which ${holder} needs to do. \`verdict group permissions\` prints what each user needs`
    super(`NATS does not let ${loginName} ${acts}${isToken ? tokenRemedy : remedy}.`, { cause })
    this.code = published ? 'may-not-publish' : 'may-not-listen'
    this.isToken = isToken
  }
}

/**
 * Whether NATS has refused a subject to a token. The error may come from another copy of Verdict, so its class is not
 * checked.
 */
export function isTokenRefusal(error: Error): boolean {
  return 'isToken' in error && error.isToken === true
}

/** Called when the server refuses a needed permission, and when it grants a publish permission again. */
export interface PermissionReports {
  missing(error: Error): void
  restored(subject: string): void
}

/**
 * Checks all permissions that the roles of this connection need. Otherwise the server reports a missing one only when
 * its subject is used, perhaps a week later.
 */
export class PermissionCheck {
  readonly #connection: NatsConnection
  readonly #needs: readonly Need[]
  readonly #login: Login
  readonly #reports: PermissionReports
  #missing: readonly Need[] = []
  /** Needs that were refused during the present check; undefined without one. */
  #refused: Set<Need> | undefined
  #checkedAtMs = Number.NEGATIVE_INFINITY
  #isWatched = false

  constructor(
    connection: NatsConnection,
    permissions: readonly NatsPermissions[],
    login: Login,
    reports: PermissionReports,
  ) {
    this.#connection = connection
    this.#needs = permissions.flatMap(({ holder, publish, subscribe, dispensable }) => {
      const need = (act: Act) => (subject: string) => ({
        act,
        subject,
        holder,
        isDispensable: dispensable.includes(subject),
      })
      return [...publish.map(need('publish')), ...subscribe.map(need('subscription'))]
    })
    this.#login = login
    this.#reports = reports
  }

  /**
   * Checks all permissions, and reports the missing ones together, so that one change of the server's configuration is
   * enough.
   */
  async check(): Promise<void> {
    // Servers before 2.2 close the connection after a message with headers.
    if (this.#refused !== undefined || !this.#connection.info?.headers) return
    const refused = new Set<Need>()
    this.#refused = refused
    this.#checkedAtMs = nowMs()
    try {
      for (const need of this.#needs) this.#try(need)
      await this.#connection.flush()
      // A refusal arrives before the confirmation, and is emitted in the same turn.
      await new Promise((resolve) => setImmediate(resolve))
    } catch {
      return // disconnected: the next connection is checked again
    } finally {
      this.#refused = undefined
    }
    const before = this.#missing
    this.#missing = [...refused]
    const found = this.#missing.filter((need) => !before.includes(need))
    if (found.length > 0) this.#reports.missing(new NatsPermissionError(found, this.#login, found[0]?.holder))
    for (const need of before) if (need.act === 'publish' && !refused.has(need)) this.#reports.restored(need.subject)
  }

  /** Processes a refusal. Returns whether it belongs to a check. */
  handleRefusal({ operation, subject }: PermissionViolationError): boolean {
    const tested = this.#needs.find((need) => need.act === operation && testSubject(need) === subject)
    if (tested === undefined || this.#refused === undefined) return false
    this.#refused.add(tested)
    return true
  }

  /**
   * Returns the error for a refusal, and remembers it. For a subscription it names the subject that has to be
   * permitted.
   */
  refusal(act: Act, subject: string, cause?: unknown): NatsPermissionError {
    const need = this.#needFor(act, subject)
    if (act === 'publish' && need !== undefined && !this.#missing.includes(need))
      this.#missing = [...this.#missing, need]
    const named = act === 'publish' ? subject : (need?.subject ?? subject)
    return new NatsPermissionError([{ act, subject: named }], this.#login, need?.holder, cause)
  }

  /** Whether a missing permission to subscribe was reported. */
  isReported(subject: string): boolean {
    return this.#missing.some((need) => need === this.#needFor('subscription', subject))
  }

  /**
   * Returns the missing permissions without which a role cannot work, as an error message, as far as they are known.
   * Starts another check.
   * @param refusedSubjects subjects that the server does not let us subscribe to at the moment
   */
  lacking(refusedSubjects: readonly string[]): string | undefined {
    const refused = refusedSubjects.flatMap((subject) => this.#needFor('subscription', subject) ?? [])
    const lacking = [...new Set([...this.#missing, ...refused])].filter(({ isDispensable }) => !isDispensable)
    if (this.#missing.length > 0 && nowMs() - this.#checkedAtMs > recheckMs) void this.check()
    if (lacking.length > 0) this.#watch()
    return lacking.length === 0 ? undefined : new NatsPermissionError(lacking, this.#login, lacking[0]?.holder).message
  }

  /** Repeats the check until no needed permission is missing. */
  #watch(): void {
    if (this.#isWatched || this.#connection.isClosed()) return
    this.#isWatched = true
    const recheck = async (): Promise<void> => {
      await this.check()
      this.#isWatched = false
      if (this.#missing.some(({ isDispensable }) => !isDispensable)) this.#watch()
    }
    setTimeout(() => void recheck(), watchMs).unref()
  }

  #needFor(act: Act, subject: string): Need | undefined {
    const tokens = subject.split('.')
    return this.#needs.find((need) => need.act === act && matches(need.subject.split('.'), tokens))
  }

  #try(need: Need): void {
    const subject = testSubject(need)
    if (need.act === 'publish') this.#connection.publish(subject, Empty, { headers: noRespondersHeaders })
    // Without a wildcard the subject may be in use, and this test would count as a subscriber. Its role subscribes to
    // it from the start anyway.
    else if (subject !== need.subject) this.#connection.subscribe(subject, { callback: () => {} }).unsubscribe()
  }
}

function testSubject({ subject }: Need): string {
  return subject.replace(/[*>]/g, placeholder)
}
