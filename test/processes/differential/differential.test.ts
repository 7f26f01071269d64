import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { runCampaign } from './campaign.ts'
import { isAvailable, type Server, serverNames, startServer } from './database.ts'
import { mysqlFaults, postgresFaults, postgresWarnings } from './known-faults.ts'
import { layersFor } from './layers.ts'
import { librariesOf } from './libraries.ts'

/** Seeds for each pair of server and library. `npm run differential` runs more, and replays one that fails here. */
const ranges = [
  { mode: 'strict', from: 1, seeds: 20 },
  { mode: 'default', from: 21, seeds: 8 },
] as const

describe.each(serverNames)('on %s', (name) => {
  describe.skipIf(!isAvailable(name))('generated programs keep the contract of a branch', () => {
    let server: Server
    beforeAll(async () => {
      server = await startServer(name)
    })
    afterAll(() => server.stop())

    const cases = Object.keys(librariesOf(name)).flatMap((library) => ranges.map((range) => ({ library, ...range })))
    test.each(cases)('with $library in $mode mode', async (range) => {
      const { counts, failures } = await runCampaign({ server, examples: 1, ...range })
      expect(failures).toEqual([])
      expect(counts.equal).toBeGreaterThan(0)
    })

    const layered = Object.keys(librariesOf(name)).filter((library) => layersFor(library).length > 0)
    test.each(layered)('with %s above random layers', async (library) => {
      const range = { mode: 'strict', from: 1, seeds: 5, hasLayers: true } as const
      const { counts, failures } = await runCampaign({ server, library, examples: 1, ...range })
      expect(failures).toEqual([])
      expect(counts.equal).toBeGreaterThan(0)
    })

    test('programs that an earlier release got wrong pass in strict mode', async () => {
      const [library, programs] = name === 'postgres' ? ['pg', postgresFaults] : ['mysql2', mysqlFaults]
      const { failures } = await runCampaign({
        server,
        library,
        programs,
        mode: 'strict',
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
      const report = await runCampaign({ server, library, programs, mode: 'default', from: 1, seeds: 0, examples: 1 })
      expect(report).toEqual({ counts: { equal: layers.length }, failures: [] })
    })

    test('the health check of a wrapper does not ask for the isolation level of its pool', async () => {
      const library = name === 'postgres' ? 'pg' : 'mysql2-callbacks'
      const programs = ['ping', 'one-set'].map(
        (layer) =>
          `local, pool at serializable, ${layer}: transaction.read-committed(add0) transaction.read-committed(add1)`,
      )
      const report = await runCampaign({ server, library, programs, mode: 'strict', from: 1, seeds: 0, examples: 1 })
      expect(report).toEqual({ counts: { equal: 2 }, failures: [] })
    })

    test('the set-up of a wrapper waits for its turn as long as the transaction that follows it', async () => {
      const library = name === 'postgres' ? 'pg' : 'mysql2-callbacks'
      const programs = ['ping', 'one-set'].map(
        (layer) => `local, pool at read-committed, ${layer}: transaction(add0 stall) | pause transaction(add1)`,
      )
      const report = await runCampaign({ server, library, programs, mode: 'strict', from: 1, seeds: 0, examples: 1 })
      expect(report).toEqual({ counts: { equal: 2 }, failures: [] })
    })

    if (name !== 'postgres')
      test('a read view that the log entry of a wrapper keeps alive causes a warning', async () => {
        const programs = [
          'local, pool at repeatable-read, unawaited-log: survey transaction(guard.function withdraw.debitFirst)',
        ]
        const range = { mode: 'default', from: 1, seeds: 0, programs } as const
        const report = await runCampaign({ server, library: 'mysql2-callbacks', examples: 1, ...range })
        expect(report).toEqual({ counts: { warned: 1 }, failures: [] })
      })

    if (name === 'postgres')
      test('a setting on a reserved connection of postgres.js has the same result as on the pool', async () => {
        const programs = ['local, pool at read-committed: client(variable)']
        const range = { mode: 'strict', from: 1, seeds: 0, programs } as const
        const report = await runCampaign({ server, library: 'postgres-js', examples: 1, ...range })
        expect(report).toEqual({ counts: { equal: 1 }, failures: [] })
      })

    if (name === 'postgres')
      test('programs that an earlier release got wrong silently cause a warning', async () => {
        const range = { mode: 'strict', from: 1, seeds: 0, programs: postgresWarnings } as const
        const report = await runCampaign({ server, library: 'pg', examples: 1, ...range })
        expect(report).toEqual({ counts: { warned: postgresWarnings.length }, failures: [] })
      })
  })
})
