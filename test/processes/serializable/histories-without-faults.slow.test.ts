import { expect, test } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { System } from './system.ts'

test.skipIf(!canRunServers())(
  'R40: random histories on PostgreSQL have cycles, but not with the option',
  { timeout: 400_000 },
  async () => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end, ['postgres-a', 'postgres-b'])
    const without = await system.run({ seed: 1, options: {}, commits: 200, hasFaults: false })
    expect(without.anomalies).toEqual([expect.stringContaining('cycle')])
    const options = { isolationLevel: 'serializable', retry: 'contention' } as const
    const { anomalies, history } = await system.run({ seed: 1, options, commits: 200, hasFaults: false })
    expect(anomalies).toEqual([])
    expect(history.some(({ outcome }) => outcome === 'refused')).toBe(true)
    const withCache = history.filter(({ hasUsedCache }) => hasUsedCache)
    expect(withCache.map(({ outcome }) => outcome)).not.toContain('committed')
    const refusedRetries = history.filter(({ isRetryRefused }) => isRetryRefused)
    expect(refusedRetries).not.toEqual([])
    expect(refusedRetries.filter(({ hasUsedCache }) => !hasUsedCache)).toEqual([])
  },
)
