// Everything that the diagnosis looks for. No rule does I/O.
import type { StatusReport } from '@verdict/protocol'
import { abandonedCalls } from './abandoned-calls.ts'
import { differingRevocations, oldTokens } from './access.ts'
import { backupFindings } from './backups.ts'
import type { Examination } from './check.ts'
import { commitFindings } from './commits.ts'
import type { Finding } from './finding.ts'
import { checkClocks, checkDisks, checkMembers, checkNats, checkVersions } from './group-checks.ts'
import { networkOf } from './network.ts'
import { leaderReport } from './observation.ts'
import { silentReplicas } from './replicas.ts'
import { failingTransactions, lockTimeouts, overloadedServices, serviceFindings } from './services.ts'
import { checkDatabases, checkOrphans, checkWaiting } from './store-checks.ts'
import { refusedStores } from './stores.ts'
import { missingVotes, stalledDisks } from './tolerance.ts'
import {
  failedCalls,
  hazards,
  heldCalls,
  lateOutcomes,
  lateVotes,
  stuck,
  unaccounted,
  unknownCalls,
} from './transactions.ts'

/** Detects one kind of problem. */
export interface Rule {
  /** Returns undefined if the data that it needs is not available. */
  readonly detect: (examination: Examination) => readonly Finding[] | undefined
  /**
   * The name under which `verdict doctor` lists it as passed or skipped. The doctor runs such a rule even without a
   * leader.
   */
  readonly check?: string
  /** Only `verdict doctor` shows this rule's warnings. Findings that need action are shown everywhere. */
  readonly isPrecaution?: true
}

/** Among findings of one level, those of an earlier rule are shown first. */
export const rules: readonly Rule[] = [
  { detect: withLeader((leader, { atMs }) => hazards(leader, atMs)) },
  { detect: withLeader(unaccounted) },
  { detect: stalledDisks },
  { detect: withLeader(stuck) },
  { detect: withLeader(refusedStores) },
  { detect: serviceFindings },
  { detect: lockTimeouts },
  { detect: failedCalls },
  { detect: unknownCalls },
  // A service behind a broken link may be running.
  { detect: (observed) => (networkOf(observed).cuts.length > 0 ? [] : abandonedCalls(observed)) },
  { detect: withLeader(lateOutcomes) },
  { detect: withLeader(lateVotes) },
  { detect: withLeader(heldCalls) },
  { detect: withLeader((leader, observed) => silentReplicas(observed, leader)) },
  { detect: missingVotes },
  { detect: overloadedServices },
  { detect: failingTransactions },
  { detect: commitFindings },
  { detect: backupFindings },
  { detect: differingRevocations },
  { detect: oldTokens },
  { detect: checkNats, check: 'NATS', isPrecaution: true },
  { detect: checkMembers, check: 'members', isPrecaution: true },
  { detect: checkVersions, check: 'versions', isPrecaution: true },
  { detect: checkClocks, check: 'clocks', isPrecaution: true },
  { detect: checkDisks, check: 'disks', isPrecaution: true },
  { detect: checkDatabases, check: 'databases', isPrecaution: true },
  { detect: checkOrphans, check: 'orphans', isPrecaution: true },
  { detect: checkWaiting, check: 'waiting' },
]

function withLeader(detect: (leader: StatusReport, examination: Examination) => readonly Finding[]): Rule['detect'] {
  return (examination) => {
    const leader = leaderReport(examination)
    return leader && detect(leader, examination)
  }
}
