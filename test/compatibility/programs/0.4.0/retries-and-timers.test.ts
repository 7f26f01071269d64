// A service on PostgreSQL whose deferred calls race for a row, and whose timer is started by the first work that needs it.

import { AsyncLocalStorage } from 'node:async_hooks'
import pg from 'pg'
import { connect, defineParticipant, type Verdict } from 'verdict'
import { postgres } from 'verdict/postgres'
import { systemClock } from 'verdict/runtime'
import { startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type Database, startServer } from '../0.3.0/servers.ts'

const running = new AsyncDisposableStack()
let database: Database
let pool: pg.Pool
let verdict: Verdict<{ points: ReturnType<typeof definePoints> }>
let inTimer = AsyncLocalStorage.snapshot()

/** Finds an account, or else creates it. Another session always creates it in between. */
async function welcome(mail: string): Promise<void> {
  const { rowCount } = await pool.query('select from account where mail = $1', [mail])
  if (rowCount !== 0) return
  await inRoot(() => database.query(`insert into account values ('${mail}')`))
  try {
    await pool.query('insert into account values ($1)', [mail])
  } catch (error) {
    if (Object(error).code !== '23505') throw error
  }
}

const inRoot = AsyncLocalStorage.snapshot()

async function credit(mail: string): Promise<void> {
  await welcome(mail)
  await pool.query('insert into points values ($1)', [mail])
}

async function startTimer(): Promise<void> {
  await pool.query("insert into points values ('undone')")
  inTimer = AsyncLocalStorage.snapshot()
}

function definePoints() {
  const resource = postgres(pool, { strict: true })
  return defineParticipant({ name: 'points', resource, operations: { welcome, credit, startTimer } })
}

beforeAll(async () => {
  const server = running.use(await startServer('PostgreSQL'))
  database = await server.create(
    'points',
    'create table account (mail text primary key)',
    'create table points (mail text)',
  )
  pool = running.adopt(new pg.Pool({ connectionString: database.url }), (each) => each.end())
  running.use(await startInProcess())
  running.use(await definePoints().serve({ onEvent: () => undefined }))
  verdict = running.use(await connect({ owner: 'points' }))
})
afterAll(() => running.disposeAsync())

const pointsOf = (mail: string) => database.query(`select mail from points where mail = '${mail}'`)

test('a deferred call that has caught the unique violation of a lost race is retried', async () => {
  await verdict.transaction((tx) => {
    tx.after('points').credit('ann')
    tx.after('points').welcome('bob')
  })
  await expect.poll(() => database.query('select operation from verdict.call'), { timeout: 10_000 }).toEqual([])
  expect(await pointsOf('ann')).toHaveLength(1)
})

test.each(['callback', 'operation'])(
  'with strict, a timer that an aborted %s has started works an hour later',
  async (place) => {
    const aborting = verdict.transaction(async (tx) => {
      await (place === 'callback' ? startTimer() : tx.on('points').startTimer())
      throw new Error('The customer has cancelled.')
    })
    await expect(aborting).rejects.toMatchObject({ name: 'TransactionAborted' })
    await verdict.transaction(() => pool.query('lock table points')) // waits for the rollback
    using warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
    {
      using _clock = vi.spyOn(systemClock, 'nowMs').mockReturnValue(systemClock.nowMs() + 3_600_000)
      await inTimer(() => pool.query('insert into points values ($1)', [place]))
    }
    expect([await pointsOf(place), await pointsOf('undone')]).toEqual([[{ mail: place }], []])
    expect(warnings).toHaveBeenCalledWith(expect.stringContaining('left running'), expect.anything())
  },
)
