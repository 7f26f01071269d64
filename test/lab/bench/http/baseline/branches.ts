import type { BranchNote } from '@verdict/participant'
import type { ParticipantName } from '@verdict/protocol'
import { Client, type ClientConfig, type QueryConfig, type QueryResult } from 'pg'
import { type Connection, resetCommands } from '../../../../../packages/postgres/src/connection/connection.ts'
import { beginBranch, rowOf } from '../../../../../packages/postgres/src/journal/journal.ts'
import { schemaSql } from '../../../../../packages/postgres/src/journal/schema.ts'

const lockTimeoutMs = 9_000
const idle: Client[] = []
const open = new Map<string, Client>()
const first = await connect()
await first.query(schemaSql())
const finishers = [first]
// These are the only fields that the statements of the journal read.
const session = {
  role: first.user,
  isolation: 'read committed',
  synchronousCommit: 'on',
  needsFlush: true,
  hasTcpTimeout: true,
  readOnlyOfPool: null,
} as unknown as Connection
const begin = beginBranch(session, { lockTimeoutMs, silenceMs: 13_000, readOnly: false }).join(';')

async function connect(): Promise<Client> {
  const client = new Client({ connectionString: process.env['DATABASE_URL'], pipeline: true } as ClientConfig)
  await client.connect()
  return client
}

/** Makes the next statements share one packet, and so one round trip. */
function cork({ connection: { stream } }: Client): void {
  stream.cork()
  process.nextTick(() => stream.uncork())
}

/** Begins a branch, and runs its only query. */
export async function runBranch(id: string, text: string, values: string[]): Promise<QueryResult> {
  const client = idle.pop() ?? (await connect())
  open.set(id, client)
  cork(client)
  void client.query(begin)
  return client.query(text, values)
}

export async function prepareBranch(service: string, id: string): Promise<void> {
  const client = open.get(id)
  if (client === undefined) throw new Error(`${service} has no branch of ${id}.`)
  open.delete(id)
  const note = { id, digest: 'd'.repeat(26), token: 't'.repeat(20) } as BranchNote
  const kind = { mode: 'logged', writes: true } as const
  const options = { kind, wrote: true, overridesReadOnly: false, hasClaim: false, rowTimeoutMs: 100, lockTimeoutMs }
  cork(client)
  void client.query(rowOf(service as ParticipantName, note, session, options) as QueryConfig)
  const prepared = client.query(`prepare transaction '${id}'`)
  void client.query(`${resetCommands()}; set default_transaction_read_only = on`)
  await prepared
  idle.push(client)
}

export async function commitBranch(id: string): Promise<void> {
  const client = finishers.pop() ?? (await connect())
  await client.query(`commit prepared '${id}'`)
  finishers.push(client)
}
