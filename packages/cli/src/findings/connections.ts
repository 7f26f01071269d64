import type { RunningInstance } from '@verdict/protocol'
import { count } from './finding.ts'

/**
 * Compares the connections that all instances may open with the limit of each database server. This is only advice,
 * because most services never reach their capacity.
 */
export function connectionAdvice(instances: readonly RunningInstance[]): readonly string[] {
  const reports = instances.flatMap(({ participant, condition }) =>
    condition?.connections ? [{ participant, ...condition.connections }] : [],
  )
  return [...Map.groupBy(reports, ({ server }) => server).values()].flatMap((ofServer) => {
    const peak = ofServer.reduce((sum, report) => sum + report.peak, 0)
    const limit = Math.min(...ofServer.map((report) => report.limit))
    if (peak <= limit) return []
    const services = [...new Set(ofServer.map(({ participant }) => participant))].toSorted().join(', ')
    return [
      `${services}: Under load, ${count(ofServer.length, 'instance')} can open ${peak} connections to one database server in addition to your pools, but its max_connections is ${limit}. Raise that limit, or lower the option capacity: docs/reference/resources.md#database-connections.`,
    ]
  })
}
