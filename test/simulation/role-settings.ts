import { type CoordinatorSettings, defaultSettings } from '@verdict/coordinator'
import type { ParticipantSettings } from '@verdict/participant'
import { budgetsPerRetention } from '@verdict/protocol'
import type { RaftSettings } from '@verdict/raft'
import type { SeededRandom } from '@verdict/runtime/simulated'
import type { Workload } from './clients.ts'

/**
 * How long a restored group waits before an operator may decide an unaccounted transaction. By then all participants
 * have swept their rows, even with a clock at half speed.
 */
export const evidenceMs = 30_000

/** The settings of all roles in one history. */
export interface RoleSettings {
  /** For how many epochs the group keeps settled records. */
  readonly keptEpochs: number
  readonly coordinator: Partial<CoordinatorSettings> & Pick<CoordinatorSettings, 'epochMs'>
  readonly participant: Partial<ParticipantSettings>
  readonly raft: Partial<RaftSettings>
}

/** Share of groups that become quiescent when they are idle. */
const restingShare = 0.3

/**
 * Draws short or realistic time-outs. With short ones inquiries, resends and expired budgets race with the decision
 * itself. Most groups keep settled records for hardly longer than a budget: then records are deleted all the time, and
 * participants come back behind the horizon.
 */
export function drawRoleSettings(
  random: SeededRandom,
  { budgetMs, deferring, faultyJobs }: Pick<Workload, 'budgetMs' | 'deferring' | 'faultyJobs'>,
): RoleSettings {
  const keptEpochs = random.pick([3, 10])
  const shortestMs = (budgetsPerRetention * budgetMs) / keptEpochs
  return {
    keptEpochs,
    coordinator: {
      resendMs: random.pick([20, 500]),
      hazardResendMs: random.pick([500, 60_000]),
      alarmAfterMs: random.pick([1_000, 60_000]),
      takeUpBudgetMs: random.pick([30, 1_000, 5_000]),
      settleDelayMs: random.pick([1, 100]),
      evidenceMs,
      epochMs: Math.max(shortestMs, random.pick([0, 1.5 * shortestMs, defaultSettings.epochMs])),
    },
    participant: {
      lockTimeoutMs: random.pick([100, 3_000]),
      stuckAfterMs: random.pick([500, 30_000]),
      maxRetryMs: 5_000, // another value would give the recorded seeds other histories
      ...longestPauses(random.pick([1_000, 10_000])),
      alarmAfterMs: random.pick([1_000, 60_000]),
      troubleReportMs: random.pick([500, 15_000]),
      inquireAfterMs: random.pick([20, 500, 5_000]),
      inquiryPauseMs: random.pick([20, 1_000]),
      inquirySpreadMs: random.pick([10, 1_000]),
      sweepMs: random.pick([100, 5_000]),
      collectSpreadMs: random.pick([0, 2_000]),
      maxCollectPauseMs: random.pick([500, 10_000]),
      idleMs: random.pick([1_000, 30_000]),
      drainMs: random.pick([0, 20, 10_000]),
      // Where no client defers calls, no instance looks for them: the statements would make another history of each
      // seed.
      callsAtOnce: deferring + faultyJobs > 0 ? 8 : 0,
      callBudgetMs: 2_000, // so that an interrupted call is soon made again
    },
    raft: random.fork('rest').chance(restingShare) ? {} : { maxRestMs: 1 },
  }
}

function longestPauses(ms: number) {
  return { maxStuckRetryMs: ms, maxHazardPauseMs: ms }
}
