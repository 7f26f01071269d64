import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { runCampaign } from './campaign.ts'
import { isAvailable, type Server, serverNames, startServer } from './database.ts'
import { mysqlFaults, postgresFaults } from './known-faults.ts'
import { layersFor } from './layers.ts'
import { librariesOf } from './libraries.ts'

/**
 * Seeds for each pair of server and library. `npm run lab -- differential` runs more, and replays one that fails here.
 */
const range = { from: 1, seeds: 28 }

describe.each(serverNames)('on %s', (name) => {
  describe.skipIf(!isAvailable(name))('generated programs keep the contract of a branch', () => {
    let server: Server
    beforeAll(async () => {
      server = await startServer(name)
    })
    afterAll(() => server.stop())

    test.each(Object.keys(librariesOf(name)))('with %s', async (library) => {
      const { counts, failures } = await runCampaign({ server, library, examples: 1, ...range })
      expect(failures).toEqual([])
      expect(counts.equal).toBeGreaterThan(0)
    })

    const layered = Object.keys(librariesOf(name)).filter((library) => layersFor(library).length > 0)
    test.each(layered)('with %s above random layers', async (library) => {
      const range = { from: 1, seeds: 5, hasLayers: true } as const
      const { counts, failures } = await runCampaign({ server, library, examples: 1, ...range })
      expect(failures).toEqual([])
      expect(counts.equal).toBeGreaterThan(0)
    })

    test('programs that an earlier release got wrong pass', async () => {
      const [library, programs] = name === 'postgres' ? ['pg', postgresFaults] : ['mysql2', mysqlFaults]
      const { failures } = await runCampaign({
        server,
        library,
        programs,
        from: 1,
        seeds: 0,
        examples: 1,
      })
      expect(failures).toEqual([])
    })

    test('a rollback may undo the set-up that a wrapper has sent for another, released client', async () => {
      const layers = name === 'postgres' ? ['ping', 'one-set', 'two-sets'] : ['ping', 'one-set']
      const library = name === 'postgres' ? 'pg' : 'mysql2-callbacks'
      const programs = layers.map(
        (layer) => `local, pool at read-committed, ${layer}: transaction(add0 pool(transaction) throw) add1`,
      )
      const report = await runCampaign({ server, library, programs, from: 1, seeds: 0, examples: 1 })
      expect(report).toEqual({ counts: { equal: layers.length }, failures: [] })
    })

    test('the health check of a wrapper does not ask for the isolation level of its pool', async () => {
      const library = name === 'postgres' ? 'pg' : 'mysql2-callbacks'
      const programs = ['ping', 'one-set'].map(
        (layer) =>
          `local, pool at serializable, ${layer}: transaction.read-committed(add0) transaction.read-committed(add1)`,
      )
      const report = await runCampaign({ server, library, programs, from: 1, seeds: 0, examples: 1 })
      expect(report).toEqual({ counts: { equal: 2 }, failures: [] })
    })

    test('the set-up of a wrapper waits for its turn as long as the transaction that follows it', async () => {
      const library = name === 'postgres' ? 'pg' : 'mysql2-callbacks'
      const programs = ['ping', 'one-set'].map(
        (layer) => `local, pool at read-committed, ${layer}: transaction(add0 stall) | pause transaction(add1)`,
      )
      const report = await runCampaign({ server, library, programs, from: 1, seeds: 0, examples: 1 })
      expect(report).toEqual({ counts: { equal: 2 }, failures: [] })
    })

    if (name !== 'postgres')
      test('a read view that the log entry of a wrapper keeps alive is refused', async () => {
        const programs = [
          'local, pool at repeatable-read, unawaited-log: survey transaction(guard.function withdraw.debitFirst)',
        ]
        const range = { from: 1, seeds: 0, programs } as const
        const report = await runCampaign({ server, library: 'mysql2-callbacks', examples: 1, ...range })
        expect(report).toEqual({ counts: { refused: 1 }, failures: [] })
      })

    if (name === 'postgres')
      test('a setting on a reserved connection of postgres.js has the same result as on the pool', async () => {
        const programs = ['local, pool at read-committed: client(variable)']
        const range = { from: 1, seeds: 0, programs } as const
        const report = await runCampaign({ server, library: 'postgres-js', examples: 1, ...range })
        expect(report).toEqual({ counts: { equal: 1 }, failures: [] })
      })
  })
})
