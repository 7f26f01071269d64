import { mysql } from '@verdict/mysql'
import { hasCopyMark } from '@verdict/participant/internal'
import { createConnection } from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type MysqlServer, mariaDbPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { callsOfPreparedBranch, checkCallsAndSchedule, checkStoppedCall } from './deferred-calls.ts'
import type { RecordedMysqlJournal } from './mysql-journal-text.ts'
import { type RecordedRows, Recording } from './recording.ts'
import { noteOf, payments } from './samples.ts'

const programs = mariaDbPrograms()
const recordings = Recording.all().filter((each) => each.has('mysql-journal.json'))

let server: MysqlServer
beforeAll(async () => {
  if (programs !== undefined) server = await startMysql(programs)
})
afterAll(() => server?.stop())

/** A new database with the recorded tables and the recorded prepared branch. */
async function restored(recording: Recording, { committed, prepared }: RecordedMysqlJournal): Promise<string> {
  const name = `at_${recording.version.replaceAll(/[^a-z0-9]/g, '_')}`
  const connection = await createConnection(server.url)
  const account = 'create table account (id integer primary key, cents integer)'
  for (const text of [`create database ${name}`, `use ${name}`, account, ...committed, ...prepared])
    await connection.query(text)
  await connection.end()
  return `${server.url}/${name}`
}

describe.skipIf(programs === undefined).each(recordings)('a MySQL journal of $version', (recording) => {
  test('opens with its rows, calls and schedule, commits its prepared branch, accepts new branches, and gets the queue index', async () => {
    const journal = recording.readJson<RecordedRows & RecordedMysqlJournal>('mysql-journal.json')
    const uri = await restored(recording, journal)
    const resource = mysql({ uri, allowRepeatableRead: true })
    const facts = await resource.start({ participant: payments })
    for (const [number, row] of Object.entries(journal.rows)) {
      expect(await resource.look(noteOf(Number(number), payments).id)).toMatchObject(row)
    }
    expect(Object.fromEntries(await resource.floors())).toEqual(journal.floors)
    expect(hasCopyMark(await resource.floors())).toBe(recording.isAtLeast('0.13.0'))
    if (recording.isAtLeast('0.13.0')) await checkStoppedCall(facts)

    const prepared = noteOf(5, payments)
    expect(await resource.inDoubt(0, 10)).toMatchObject([{ id: prepared.id, digest: prepared.digest }])
    expect(await callsOfPreparedBranch(facts)).toEqual(['printer.print'])
    await expect.poll(() => resource.finish(prepared, 'committed'), { timeout: 30_000 }).toBe('done')
    expect(await callsOfPreparedBranch(facts)).toEqual(['publish'])
    await checkCallsAndSchedule(facts, payments, () => resource.open({ lockTimeoutMs: 1_000 }))

    const write = async (number: number) => {
      const branch = await resource.open({ lockTimeoutMs: 1_000 })
      await branch.session.sql.query('insert into account values (?, 1)', [number])
      return branch
    }
    expect(await (await write(1)).prepare(noteOf(1, payments))).toEqual({ kind: 'exists' })
    const fresh = noteOf(101, payments)
    expect(await (await write(101)).prepare(fresh)).toEqual({ kind: 'prepared' })
    expect(await resource.finish(fresh, 'committed')).toBe('done')
    expect(await resource.look(fresh.id)).toMatchObject({ state: 'committed', mode: 'logged' })
    await resource.stop()

    // The prepared branch has postponed the new index, so the next start adds it. Instances of 0.3.0 still find the
    // index that they name.
    await resource.start({ participant: payments })
    await resource.stop()
    const connection = await createConnection(uri)
    onTestFinished(() => connection.end())
    const keysBy = async (index: string): Promise<unknown> =>
      (
        await connection.query(
          `select call_key from verdict_call force index (${index}) where participant = ? order by 1`,
          [payments],
        )
      )[0]
    expect(await keysBy('verdict_call_queue')).not.toEqual([])
    expect(await keysBy('verdict_call_queue')).toEqual(await keysBy('verdict_call_due'))
  })
})
