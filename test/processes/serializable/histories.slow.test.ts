import { expect, test } from 'vitest'
import { canRunRaces } from '../races/system.ts'
import { type Name, System } from './system.ts'

const seed = Number(process.env['SEED'] ?? 1)

test
  .skipIf(!canRunRaces())
  .each<[Name[]]>([[['postgres-a', 'postgres-b', 'lmdb']], [['postgres-a', 'mysql', 'mariadb']]])(
  'R40: random histories on %j have no cycle under kills, crashes and failovers',
  { timeout: 900_000 },
  async (names) => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end, names)
    const without = await system.run({ seed, options: {}, commits: 300, hasFaults: false })
    expect(without.anomalies).toEqual([expect.stringContaining('cycle')])
    const options = { isolationLevel: 'serializable', retry: 'contention' } as const
    expect((await system.run({ seed, options, commits: 60, hasFaults: true })).anomalies).toEqual([])
  },
)
