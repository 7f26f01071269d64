import type { StatusReport } from '@verdict/protocol'
import { blinkMs, count, type Finding, type Level, lateMs, neverByHand } from './finding.ts'
import { leaderReport, type Observation, type Unseen } from './observation.ts'
import { leaderless, silentReplicas } from './replicas.ts'
import {
  failedCalls,
  hazards,
  lateOutcomes,
  lateVotes,
  refusedStores,
  stuck,
  unaccounted,
  unknownCalls,
} from './transactions.ts'

const weights: Readonly<Record<Level, number>> = { act: 0, wait: 1, well: 2 }

/** Returns all that an operator should know of a group, the worst first, and at least one finding. */
export function judge(observed: Observation): readonly [Finding, ...Finding[]] {
  const [worst, ...others] = findingsOf(observed).toSorted((one, other) => weights[one.level] - weights[other.level])
  return worst === undefined ? [allIsWell(observed)] : [worst, ...others]
}

function findingsOf(observed: Observation): readonly Finding[] {
  if (observed.unseen !== undefined) return [nothingKnown(observed.unseen)]
  const leader = leaderReport(observed)
  if (leader === undefined) return [leaderless(observed)]
  return [
    ...hazards(leader, observed.atMs),
    ...unaccounted(leader),
    ...stuck(leader),
    ...refusedStores(leader),
    ...failedCalls(observed),
    ...unknownCalls(observed),
    ...lateOutcomes(leader, observed.atMs),
    ...lateVotes(leader),
    ...silentReplicas(observed, leader),
  ]
}

function allIsWell(observed: Observation): Finding {
  const leader = leaderReport(observed) as StatusReport // without one there is a finding
  const waits = leader.underway + leader.unsettled
  const voters = observed.replicas.filter(({ isLearner }) => !isLearner).length
  const spare = Math.floor((voters - 1) / 2)
  const safety =
    voters === 1
      ? 'It is the only replica: without it nothing can be decided.'
      : `Any ${spare} of the ${voters} replicas may fail.`
  return {
    key: 'well',
    level: 'well',
    sentence: 'All is well.',
    data: 'Safe.',
    blocked:
      waits === 0
        ? 'Nothing.'
        : `Nothing for longer than ${lateMs / 1_000} s. ${count(waits, 'transaction')} on the way.`,
    itself: `${leader.replica} leads. ${spare === 0 && voters > 1 ? 'Both replicas are needed.' : safety}`,
    you: 'Nothing.',
  }
}

function nothingKnown({ why, forMs, lostNats }: Unseen): Finding {
  const common = {
    level: 'act',
    sinceMs: forMs,
    said: { by: 'verdict', text: why },
    manual: 'docs/operate/security.md',
    never: neverByHand,
  } as const
  if (forMs < blinkMs)
    return {
      key: 'connecting',
      level: 'wait',
      sentence: 'Nothing is known of the group yet.',
      said: common.said,
      data: 'Not known yet.',
      blocked: 'Not known yet.',
      itself: 'It is asked every second.',
      you: 'Nothing yet.',
    }
  if (lostNats === undefined)
    return {
      ...common,
      key: 'unseen',
      sentence: 'The group does not answer. From here, nothing is known of it.',
      data: 'Not known from here. What was reported as committed stays committed.',
      blocked: 'If no replica leads: transactions over several services, and the rows that these have locked.',
      itself: 'Once most replicas run, one of them leads within a second and everything goes on.',
      you: 'Start the replicas. If they run, see whether the names of group and namespace are right:',
      command: { text: 'verdict status', effect: 'Changes nothing. `--group` and `--namespace` name others.' },
    }
  return {
    ...common,
    key: 'nats',
    manual: 'docs/operate/runbooks/nats-unreachable.md',
    sentence: 'There is no access to NATS. From here, nothing is known of the group.',
    data: 'Not known from here. Without NATS nothing is decided, and nothing is lost.',
    blocked:
      'Nothing, if services still reach NATS. Otherwise their transactions, and the rows that these have locked.',
    itself: 'Replicas, services and this page connect again within a second once NATS answers and admits them.',
    you: `If no server runs at ${lostNats}, start it: nothing has to be repaired afterwards. Otherwise correct what is said above.`,
  }
}
