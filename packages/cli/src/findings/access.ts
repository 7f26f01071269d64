// Whether the servers agree on revoked tokens, and whom the rotation of their secret would cut off.
import type { ServerReport } from '@verdict/protocol/internal'
import type { Examination } from './check.ts'
import type { Finding } from './finding.ts'

function serversOf({ replicas }: Examination): readonly ServerReport[] {
  return replicas.flatMap(({ report }) => report?.server ?? [])
}

export function differingRevocations(examination: Examination): readonly Finding[] {
  const servers = serversOf(examination).filter(({ revoked }) => revoked !== undefined)
  if (new Set(servers.map(({ revoked }) => revoked?.digest)).size < 2) return []
  const lists = servers.map(({ name, revoked }) => `${name} has ${revoked?.count}`).join(', ')
  return [
    {
      key: 'revocations',
      level: 'wait',
      summary: `The servers have different lists of revoked tokens: ${lists}.`,
      data: 'Safe. All servers refuse a token on any list, as long as a server with that list runs.',
      blocked: 'None. Transactions continue.',
      recovery: 'None.',
      action: 'Give every server the same file of --revoked.',
      manual: 'docs/operate/security.md',
    },
  ]
}

export function oldTokens(examination: Examination): readonly Finding[] {
  const next = serversOf(examination).find(({ nextAuthority }) => nextAuthority !== undefined)?.nextAuthority
  if (next === undefined) return []
  const { replicas, instances = [] } = examination
  const holders = [
    ...instances.map(({ participant, reach }) => ({ name: participant, authorities: reach?.authorities })),
    ...replicas
      .flatMap(({ report }) => report?.clientTokens ?? [])
      .map(({ owner, authorities }) => ({ name: owner, authorities })),
  ]
  const names = holders
    .filter(({ authorities }) => !authorities?.includes(next))
    .map(({ name, authorities }) => (authorities ? name : `${name} (it has not reported its token)`))
  if (names.length === 0) return []
  return [
    {
      key: 'old tokens',
      level: 'wait',
      summary: `The secret is being rotated, and a token of the old secret is still used by ${[...new Set(names)].toSorted().join(', ')}.`,
      data: 'Safe.',
      blocked: 'These processes can no longer connect once the new secret comes first in VERDICT_SECRET.',
      recovery: 'None.',
      action: 'Restart them with new tokens before you continue. Stopped services and idle clients are not listed.',
      manual: 'docs/operate/security.md',
    },
  ]
}
