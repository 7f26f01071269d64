import { emitWarning } from '@verdict/protocol/internal'
import { timers } from '@verdict/runtime'
import { findings } from './findings.ts'
import { Gate, maxTotalLatenessMs } from './gate.ts'
import { SceneFailure, type Stage } from './stage.ts'

const skippedRounds = 'Rounds in which one database applies its commits late. Pass timeoutMs: 30_000 to run them all.'

/**
 * Lets each branch in turn apply its commits late, and warns if only that makes `check` fail. The rounds never fail,
 * and by default take only a share of the rehearsal's time.
 * @param roundMs how long an ordinary round of overlapping runs took
 */
export async function applyLate<T>(stage: Stage<T>, roundMs: number): Promise<void> {
  const untilMs = timers.nowMs() + stage.extraTime.leftMs
  const round = async (lateBranch?: number): Promise<SceneFailure | undefined> => {
    try {
      const results = await stage.play(
        await stage.reset(stage.overlapping),
        new Gate(() => undefined, false, lateBranch),
      )
      await stage.check(results, findings.wrongAfterOverlap, untilMs)
      return undefined
    } catch (error) {
      if (error instanceof SceneFailure && error.finding === findings.wrongAfterOverlap) return error
      throw error
    }
  }
  const { mostBranches } = stage
  if (mostBranches < 2) return
  try {
    for (let branch = 0; branch < mostBranches; branch += 1) {
      if (timers.nowMs() + roundMs + maxTotalLatenessMs > untilMs) return stage.extraTime.skip(skippedRounds)
      const failure = await round(branch)
      if (failure === undefined) continue
      // If `check` also fails without a delay, the test has probably run out of data.
      if ((await round()) !== undefined) return
      const warning = `\`check\` failed only when one database applied its commits later than the others. Read inside the transaction, at READ COMMITTED, and lock the rows that guard the decision first. Seen: ${failure.seen}`
      stage.warnings.push(warning)
      emitWarning(`rehearse: ${warning}`, { code: 'VERDICT_LATE_COMMIT' })
      return
    }
  } catch {
    // Any other failure means nothing, for example that of a `reset` which has no data for further runs.
  }
}
