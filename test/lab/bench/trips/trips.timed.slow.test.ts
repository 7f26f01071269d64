import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { canRunServers } from '../../../../infra/servers/cluster.ts'
import { mariaDbPrograms, mysqlPrograms } from '../../../../infra/servers/mysql.ts'
import { installedProgram } from '../../../../infra/servers/programs.ts'
import { type CaseName, type CountedCase, type Counts, countOrders } from './count-orders.ts'
import { type DatabaseKind, databaseNames } from './databases.ts'

type Recorded = Partial<Record<CaseName, Pick<CountedCase, 'response' | 'locked'>>>

const file = new URL('recorded.json', import.meta.url)
const recorded = JSON.parse(readFileSync(file, 'utf8')) as Record<DatabaseKind, Recorded>
const canCount = process.platform === 'linux' && installedProgram('cc') !== undefined && canRunServers()
const hasServer = {
  postgres: true,
  mysql: mysqlPrograms() !== undefined,
  mariadb: mariaDbPrograms() !== undefined,
}

for (const database of Object.keys(databaseNames) as DatabaseKind[])
  test.runIf(canCount && hasServer[database])(
    `an order on ${databaseNames[database]} waits for no more round trips, messages and flushes than recorded`,
    async () => {
      // A count is the difference of two times, so a burst of load can raise it. A real growth shows in both attempts.
      const suspects = await findGrowth(database, Object.keys(recorded[database]) as CaseName[])
      const grown = suspects.size === 0 ? suspects : await findGrowth(database, [...suspects.keys()])
      expect([...grown.values()].flat(), 'If this is intended, change recorded.json and the manual').toEqual([])
    },
  )

/** Returns a description of each count that is above the recorded one, by case. */
async function findGrowth(database: DatabaseKind, names: readonly CaseName[]): Promise<Map<CaseName, string[]>> {
  const grown = new Map<CaseName, string[]>()
  for await (const { name, ...counted } of countOrders(database, names))
    for (const span of ['response', 'locked'] as const)
      for (const [what, limit] of Object.entries(recorded[database][name]?.[span] ?? {})) {
        const count = counted[span][what as keyof Counts] ?? 0
        const subject = `${name}, ${span}, ${what}`
        expect(count, `${subject} was not counted, so a process bypasses the delays`).toBeGreaterThan(0)
        if (count > limit) grown.set(name, [...(grown.get(name) ?? []), `${subject}: ${count} instead of ${limit}`])
      }
  return grown
}
