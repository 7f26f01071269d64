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
      ? 'It is the only replica, so nothing can be decided while it is down.'
      : `Any ${spare} of the ${voters} replicas may fail.`
  return {
    key: 'well',
    level: 'well',
    sentence: 'All is well.',
    data: 'Safe.',
    blocked:
      waits === 0
        ? 'None.'
        : `Nothing has been blocked for longer than ${lateMs / 1_000} s. ${count(waits, 'transaction')} in progress.`,
    itself: `${leader.replica} leads. ${spare === 0 && voters > 1 ? 'Both replicas are needed.' : safety}`,
    you: 'None.',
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
      sentence: 'The state of the group is not known yet.',
      said: common.said,
      data: 'Not known yet.',
      blocked: 'Not known yet.',
      itself: 'The console queries the group every second.',
      you: 'None yet.',
    }
  if (lostNats === undefined)
    return {
      ...common,
      key: 'unseen',
      sentence: 'The group does not answer, so its state is unknown.',
      data: 'Unknown. Transactions that were reported as committed stay committed.',
      blocked:
        'If the group has no leader, transactions across several services are blocked, and their rows stay locked.',
      itself:
        'Once a majority of the replicas are running, they elect a leader within a second and transactions continue.',
      you: 'Start the replicas. If they are running, check that the group name and the namespace are correct:',
      command: {
        text: 'verdict status',
        effect: 'Changes nothing. Use `--group` and `--namespace` to try other names.',
      },
    }
  return {
    ...common,
    key: 'nats',
    manual: 'docs/operate/runbooks/nats-unreachable.md',
    sentence: 'NATS is not accessible, so the state of the group is unknown.',
    data: 'Unknown. While NATS is down, nothing is decided and nothing is lost.',
    blocked:
      'None, if services can still reach NATS. Otherwise their transactions are blocked, and their rows stay locked.',
    itself: 'Replicas, services and this page reconnect within a second once NATS accepts their connections.',
    you: `If no NATS server is running at ${lostNats}, start it. No repair is needed afterwards. Otherwise fix the error shown above.`,
  }
}
