import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { verdict } from '../../../infra/servers/verdict.ts'

test.skipIf(!canRunServers())('a group keeps the retention of its founder, and servers warn of another', async () => {
  await using cluster = await Cluster.create(['a', 'b', 'c'])
  const [a, b, c] = [cluster.member('a'), cluster.member('b'), cluster.member('c')]
  const keptEpochs = (): unknown[] =>
    cluster.members.map(({ data }) => JSON.parse(readFileSync(join(data, 'manifest.json'), 'utf8')).keptEpochs)
  a.start({ environment: { VERDICT_RETENTION_MINUTES: '"10"' } })
  b.start({ args: ['--retention-minutes', '20'] })
  c.start({ environment: { VERDICT_RETENTION_MINUTES: '' } })
  await cluster.ready()
  expect(keptEpochs()).toEqual([60, 60, 60])
  await a.says(/keeps records for 10 minutes/)
  await b.says(/retention of 20 minutes is ignored.* created with 10 minutes/)
  expect([a.said(/retention/), c.said(/retention/)]).toEqual([undefined, undefined])

  await a.kill()
  a.start({ args: ['--retention-minutes', '5'] })
  await a.says(/retention of 5 minutes is ignored/)
  await a.ready()
  expect(keptEpochs()).toEqual([60, 60, 60])
})

test.each(['0.4', '1h', '3600000'])('a server refuses a retention of %s minutes at startup', async (minutes) => {
  await expect(verdict({}, 'server', '--retention-minutes', minutes)).rejects.toThrow(/ended with 2.*from 0.5 to/s)
})
