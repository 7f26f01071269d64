import { randomInt } from 'node:crypto'
import { ResourceUnfitError } from '@verdict/participant'
import { describeValue } from '@verdict/protocol'
import { unseen } from '@verdict/sql'
import type pg from 'pg'
import { noteTried } from '../connection/address.ts'
import type { ClientFactory } from '../connection/client-factory.ts'
import { connectInTime } from '../connection/connect-timer.ts'
import { internalTypes } from '../connection/type-parsers.ts'

/** @throws ResourceUnfitError if the option `proxy` has an unknown value, or lacks `capacity` */
export function checkProxyOptions({
  proxy,
  capacity,
}: {
  readonly proxy?: unknown
  readonly capacity?: unknown
}): void {
  if (proxy === undefined) return
  if (proxy !== 'session')
    throw new ResourceUnfitError(
      `proxy is ${describeValue(proxy)}: expected 'session'. Verdict cannot use a pooler in transaction mode. For a direct connection, leave the option out.`,
    )
  if (capacity === undefined)
    throw new ResourceUnfitError(
      `The option proxy: 'session' needs the option capacity, because Verdict cannot see the size of the proxy's pool. Set capacity so that the pool has capacity + 10 connections for each instance.`,
    )
}

/** The server session that a proxy has assigned to one connection. */
export interface ProxiedSession {
  readonly pid: number
  /** The key of a shared advisory lock that the server process holds while it runs a branch of this connection. */
  readonly tag: number
  /** SQL that fails with a division by zero in any other server process. */
  readonly check: string
  /**
   * SQL that repeats what the proxy has set. PgBouncer applies startup parameters such as `client_encoding` by SET, so
   * RESET ALL undoes them.
   */
  readonly settings: string
}

const tagCount = 2 ** 48 - 1 // the largest range of `randomInt`

const selectSession = `
  select pg_backend_pid() as pid, 'select ' || coalesce(string_agg(format('set_config(%L, %L, false)', name, current_setting(name)), ', '), '') as settings
  from pg_settings where source = 'session' and name !~ '^transaction_'`

/** Reads the session of a new connection, before anything else changes its settings. */
export async function readProxiedSession(client: pg.Client): Promise<ProxiedSession> {
  const [found] = (await client.query<{ pid: number; settings: string }>({ text: selectSession, types: internalTypes }))
    .rows
  if (found === undefined) throw new Error('broken invariant: an aggregate has one row')
  return { ...found, tag: randomInt(tagCount), check: `select 1 / (pg_backend_pid() = ${found.pid})::int` }
}

/**
 * The commands that precede the BEGIN of a branch, in the same message. They have a separate transaction, so that the
 * branch has no read view yet. If the check fails, that transaction stays open and aborted, and the server rejects
 * every statement of the branch.
 */
export function claimSession({ check, tag }: ProxiedSession): readonly string[] {
  return ['begin isolation level read committed', `${check}, pg_advisory_lock_shared(${tag})`, 'commit']
}

const probeRounds = 5 // one round finds a quiet pool; a busy one can give the expected sessions by chance
const probeTimeoutMs = 5_000 // the same as for any other connection

/**
 * Looks for a pooler in transaction or statement mode, with two connections that change nothing. A pooler that reuses
 * the most recent session gives both the same process. A pooler that rotates its sessions gives one connection two
 * processes.
 * @throws ResourceUnfitError if the proxy shares sessions
 */
export async function probeProxy(factory: ClientFactory): Promise<void> {
  const options = { binary: false, connectionTimeoutMillis: 0, query_timeout: probeTimeoutMs }
  const first = await factory.make(options)
  const second = await factory.make(options)
  const pidOf = async (client: pg.Client): Promise<number | undefined> =>
    (
      await unseen(() =>
        client.query<{ pid: number }>({ text: 'select pg_backend_pid() as pid', types: internalTypes }),
      )
    ).rows[0]?.pid
  let firstPid: number | undefined
  try {
    for (const client of [first, second]) await unseen(() => connectInTime(client.on('error', () => undefined)))
    firstPid = await pidOf(first)
    for (let round = 0; round < probeRounds; round += 1)
      if ((await pidOf(first)) !== firstPid || (await pidOf(second)) === firstPid) throw sharesSessions(first)
  } catch (cause) {
    noteTried(cause, first)
    if (firstPid === undefined || cause instanceof ResourceUnfitError) throw cause
    const message = `The proxy at ${first.host}:${first.port} provided one server session, but not a second one. Give its pool capacity + 10 connections for each instance.`
    throw new ResourceUnfitError(message, { cause })
  } finally {
    await Promise.all([first.end(), second.end()])
  }
}

/** The error for a proxy that does not keep sessions, although the option `proxy` declares that it does. */
export function sharesSessions({ host, port }: pg.Client): ResourceUnfitError {
  return new ResourceUnfitError(
    `The proxy at ${host}:${port} does not keep one server session for each connection, as the option proxy: 'session' requires. It is probably a pooler in transaction mode. Use its session mode (pool_mode = session in PgBouncer), or connect to the database server directly.`,
  )
}
