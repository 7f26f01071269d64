/** A poller that is first started in work that aborts is refused, so its error has to say what to do. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { outside } from '@verdict/client'
import { postgres } from '@verdict/postgres'
import pg from 'pg'
import { afterAll, describe, expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { places, startPlaces } from './five-places.ts'

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
const server = cleanup.use(await startPostgres())
const pool = cleanup.adopt(new pg.Pool({ connectionString: server.url }), (made) => made.end())
const { run } = cleanup.use(await startPlaces(postgres(pool)))

const poll = async (): Promise<unknown> => (await pool.query('select 1 as one')).rows

describe.each(places)('a poller that is started in: %s', (place) => {
  test.each(['throws', 'is aborted later'])('is refused with the remedy if the work %s', async (how) => {
    let inPoller = AsyncLocalStorage.snapshot()
    let inOutside = inPoller
    const work = async (): Promise<void> => {
      await poll()
      inPoller = AsyncLocalStorage.snapshot()
      inOutside = outside(() => AsyncLocalStorage.snapshot())
      if (how === 'throws') throw new Error('The card was declined.')
    }
    expect((await run(place, work, { aborts: how !== 'throws' })).outcome).not.toBe('committed')
    await expect(inPoller(poll)).rejects.toThrow('in outside(() => …)')
    expect(await inOutside(poll)).toEqual([{ one: 1 }])
  })
})
