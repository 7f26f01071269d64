// Records what this version writes: `node --conditions=@verdict/source test/compatibility/data/record.ts <version>`.
// Later versions must open it.

import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { groupIdOf, type Manifest, makeManifest } from '@verdict/coordinator'
import { type Command, encodeCommand, newestFormat } from '@verdict/coordinator/internal'
import { lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import type { OpenBranch, Resource, ResourceFacts } from '@verdict/participant'
import { setCopyMark } from '@verdict/participant/internal'
import { postgres } from '@verdict/postgres'
import { type Epoch, encodePacket, type Message, type ParticipantName } from '@verdict/protocol'
import { initLmdbStore } from '@verdict/raft'
import * as fc from 'fast-check'
import { createConnection } from 'mysql2/promise'
import pg from 'pg'
import { mariaDbPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { group } from '../../../packages/coordinator/test/samples.ts'
import { message as messageSchema } from '../../../packages/protocol/src/messages/message.ts'
import { messages } from '../../../packages/protocol/test/messages.ts'
import { SchemaCoverage } from '../../../packages/protocol/test/schema-coverage.ts'
import { encodeMessage } from '../../../packages/raft/src/core/leader/codec.ts'
import { committedCalls, passOneCallOn, preparedCalls, writeStatesAndSchedule } from './deferred-calls.ts'
import { journalText } from './journal-text.ts'
import { mysqlJournalText } from './mysql-journal-text.ts'
import { raftMessages } from './raft-messages.ts'
import { recordBackup } from './record-backup.ts'
import { recordKeys } from './record-keys.ts'
import { recordServers } from './record-servers.ts'
import { hexOf, type RecordedMessages, type RecordedRows, Recording, recordedLog } from './recording.ts'
import { LoneReplica } from './replica.ts'
import { commands, everyKind, filler, inventory, noteOf, otherGroup, payments, replica } from './samples.ts'
import { triggerChain } from './trigger-chain.ts'
import { atTheEnd } from './working-group.ts'

type Consensus = keyof typeof prefixes

/** How the names of a replica's files begin. */
const prefixes = { raft: '', paxos: 'paxos-' }
const fillers = 24
const retainedEntries = 8
/** Of each type of message. Those are recorded that have something which the shorter ones before them lack. */
const samples = 400
/** The floor of a group that has no other rows in the recorded stores. */
const floor = 7 as Epoch

const [version] = process.argv.slice(2)
if (version === undefined || !/^[a-z0-9.-]+$/.test(version)) {
  throw new Error('Expected the name of the version to record, for example 0.14.0.')
}
const recording = new Recording(version)
if (recording.has('')) throw new Error(`${recording.path} is there already: what was recorded once stays as it is.`)
const draft = mkdtempSync(join(tmpdir(), 'verdict-record-'))
try {
  mkdirSync(recording.path, { recursive: true })
  // As `verdict group init` makes one, and the same each time.
  const manifest = makeManifest('main', [replica], { bytes: (length) => new Uint8Array(length), fraction: () => 0 })
  for (const consensus of ['raft', 'paxos'] as const) {
    await recordReplica(manifest, consensus)
    await recordKilledReplica(manifest, consensus)
  }
  await recordMessages()
  await recordInventory()
  await recordJournal()
  await recordMysqlJournal()
  await recordBackup(recording, draft)
  await recordServers(recording)
  await recordKeys(recording, draft)
} catch (error) {
  rmSync(recording.path, { recursive: true })
  throw error
} finally {
  rmSync(draft, { recursive: true })
}

/**
 * Log and store of a replica that was stopped: the log begins behind what has been compacted, its end is applied in the
 * space.
 */
async function recordReplica(manifest: Manifest, consensus: Consensus): Promise<void> {
  const prefix = prefixes[consensus]
  const path = await emptyStore(`${prefix}replica`, manifest, consensus)
  const log: readonly Command[] = Object.values(commands).flat()
  {
    await using lone = await LoneReplica.start(path, group, retainedEntries)
    for (const command of log) await lone.propose(command)
    for (let number = 0; number < fillers; number += 1) await lone.propose(filler)
    recording.writeJson(`${prefix}log.json`, recordedLog(JSON.stringify(manifest), lone.space, log))
  }
  recording.writeStore(`${prefix}replica`, path)
}

/** The same of one that was killed: the end of its log is in a redo log beside the store. */
async function recordKilledReplica(manifest: Manifest, consensus: Consensus): Promise<void> {
  const prefix = prefixes[consensus]
  const path = await emptyStore(`${prefix}killed-replica`, manifest, consensus)
  const program = join(import.meta.dirname, 'killed-replica.ts')
  const noted = `${path}.json`
  const run = spawnSync(
    process.execPath,
    ['--conditions=@verdict/source', program, path, JSON.stringify(manifest), noted],
    { stdio: 'inherit' },
  )
  if (run.signal !== 'SIGKILL') throw new Error(`The replica ended by ${run.signal ?? run.status}.`)
  const [stored, redo] = ['data.mdb', 'redo'].map((file) => readFileSync(join(path, file)))
  for (const command of atTheEnd) {
    const bytes = Buffer.from(encodeCommand(command, newestFormat))
    // The checksum of a sector of the redo log may split a command, but not both of its halves.
    const halves = [bytes.subarray(0, bytes.length >> 1), bytes.subarray(bytes.length >> 1)]
    if (stored?.includes(bytes) || !halves.some((half) => redo?.includes(half)))
      throw new Error(`${command.kind} is not in the redo log alone.`)
  }
  recording.writeJson(`${prefix}killed-log.json`, JSON.parse(readFileSync(noted, 'utf8')))
  recording.writeStore(`${prefix}killed-replica`, path)
}

async function emptyStore(name: string, manifest: Manifest, consensus: Consensus): Promise<string> {
  const path = join(draft, name)
  await initLmdbStore({ path, group: groupIdOf(manifest), replica, members: manifest.replicas, consensus })
  return path
}

async function recordMessages(): Promise<void> {
  const sampling = Object.entries(messages).map(async ([type, arbitrary], request) => {
    const sampled = (await fc.sample(arbitrary, { numRuns: samples, seed: 1 })) as Message[]
    const packed = sampled.map((sample) => ({ sample, bytes: encodePacket({ request, message: sample }) }))
    const coverage = new SchemaCoverage(messageSchema)
    const distinct = packed
      .toSorted((one, other) => one.bytes.length - other.bytes.length)
      .filter(({ sample }) => coverage.add(sample))
    return [type, distinct.map(({ bytes }) => hexOf(bytes))] as const
  })
  const packets = await Promise.all(sampling)
  const raft = Object.entries(raftMessages).map(([kind, message]) => [
    kind,
    hexOf(encodeMessage(message, { own: 3, seen: 2 })),
  ])
  const recorded: RecordedMessages = { packets: Object.fromEntries(packets), raft: Object.fromEntries(raft) }
  recording.writeJson('messages.json', recorded)
}

/** An embedded store with one row of each kind, and one value with every kind of data. */
async function recordInventory(): Promise<void> {
  const path = join(draft, 'inventory')
  mkdirSync(path)
  const resource = lmdb({ path, durability: 'weak' })
  const facts = await resource.start({ participant: inventory })
  const write = async ({ session }: Awaited<ReturnType<typeof resource.open>>, number: number): Promise<void> => {
    await session.store.put(`item/${number}`, { left: number })
    if (number === 1) await session.store.put('kinds', everyKind)
  }
  const rows = await writeRows(resource, facts, inventory, write)
  await resource.stop()
  recording.writeJson<RecordedRows>('inventory.json', { ...rows, lineage: facts.store?.lineage })
  recording.writeStore('inventory', path)
}

/** The tables that PostgreSQL keeps, as SQL. */
async function recordJournal(): Promise<void> {
  await using server = await startPostgres()
  const client = new pg.Client({ connectionString: server.url })
  await client.connect()
  await client.query('create table account (id integer primary key, cents integer)')
  await client.query(triggerChain)
  const resource = postgres({ connectionString: server.url })
  const facts = await resource.start({ participant: payments })
  const write = async ({ session }: Awaited<ReturnType<typeof resource.open>>, number: number): Promise<void> => {
    await session.sql.query('insert into account values ($1, 100)', [number])
  }
  const rows = await writeRows(resource, facts, payments, write)
  const gids = (await client.query<{ gid: string }>('select gid from pg_prepared_xacts')).rows.map(({ gid }) => gid)
  recording.writeJson<RecordedRows>('journal.json', { ...rows, gids })
  recording.writeText('journal.sql', await journalText(client))
  await resource.stop()
  await client.end()
}

/** The tables in MariaDB, which are the same in MySQL, and the branch that is prepared there. */
async function recordMysqlJournal(): Promise<void> {
  const programs = mariaDbPrograms()
  if (programs === undefined) throw new Error('Recording needs MariaDB, which was not found. Install it.')
  const database = await startMysqlDatabase(programs, 'payments')
  try {
    const connection = await createConnection({ uri: database.url, dateStrings: true })
    await connection.query('create table account (id integer primary key, cents integer)')
    const resource = mysql({ uri: database.url, allowRepeatableRead: true })
    const facts = await resource.start({ participant: payments })
    const rows = await writeRows(resource, facts, payments, async ({ session }, number) => {
      await session.sql.query('insert into account values (?, 100)', [number])
    })
    recording.writeJson('mysql-journal.json', { ...rows, ...(await mysqlJournalText(connection)) })
    await resource.stop()
    await connection.end()
  } finally {
    await database.stop()
  }
}

async function writeRows<Session extends object>(
  resource: Resource<Session>,
  facts: ResourceFacts,
  participant: ParticipantName,
  write: (branch: OpenBranch<Session>, number: number) => Promise<void>,
): Promise<RecordedRows> {
  const [logged, lone, buried, rolledBack, prepared] = [1, 2, 3, 4, 5].map((number) => noteOf(number, participant))
  if (!logged || !lone || !buried || !rolledBack || !prepared) throw new Error('There are five notes.')
  for (const [index, note] of [logged, lone, buried, rolledBack, prepared].entries()) {
    if (note === buried) {
      await resource.tombstone(note.id, note.digest)
      continue
    }
    const branch = await resource.open({ lockTimeoutMs: 1_000 })
    if (note === prepared) await passOneCallOn(facts, branch.session)
    await write(branch, index + 1)
    if (note === lone) await branch.commit({ ...note, calls: committedCalls, rowAlways: true })
    else await branch.prepare(note === prepared ? { ...note, calls: preparedCalls } : note)
    if (note === logged) await resource.finish(note, 'committed')
    if (note === rolledBack) await resource.finish(note, 'aborted')
  }
  const looks = await Promise.all([1, 2, 3, 4, 5].map((number) => resource.look(noteOf(number, participant).id)))
  const states = looks.map(({ state }) => state)
  if (states.join() !== 'committed,committed,aborted,aborted,prepared') throw new Error(`Wrote ${states.join()}.`)
  const rows = looks.map((row, index) => {
    const { state, mode, digest, token } = { mode: undefined, digest: undefined, token: undefined, ...row }
    return [index + 1, { state, ...(mode && { mode }), ...(digest && { digest }), ...(token && { token }) }]
  })
  await writeStatesAndSchedule(facts, participant)
  await resource.raiseFloor(otherGroup, floor)
  await setCopyMark(resource, true)
  return {
    rows: Object.fromEntries(rows),
    floors: Object.fromEntries(await resource.floors()),
    gids: [],
    hasCalls: true,
  }
}
