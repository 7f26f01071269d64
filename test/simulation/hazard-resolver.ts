import type { Invariants } from './invariants.ts'
import type { System } from './system.ts'

/** How long the system has to end everything by itself. */
const endWithinMs = 20_000
/** Pause between two looks at the group's status. */
const roundMs = 2_000

/**
 * Resolves what stores have lost, once faults have stopped, as docs/operate/runbooks/hazard.md describes: reads the
 * group's status and resolves each branch that it shows. Ends by hand only branches in quarantine whose transaction is
 * committed elsewhere, and those that replaced a committed branch. A branch that the status omits stays, and fails the
 * history.
 */
export function startHazardResolver(system: System, invariants: Invariants): void {
  const { simulation, operator, losses } = system
  // Branches in quarantine inquire ever more rarely, so a command is repeated before the group has deleted it.
  const pauseMs = Math.min(roundMs, system.retentionMs / 2)
  const resolve = (): void => {
    for (const { id, participant, byHand } of invariants.shown()) {
      if (byHand !== 'commit') operator.resolve(id, participant)
      if (byHand === undefined) continue
      losses.endedByHand(participant, id, simulation.nowMs)
      // The branch may have ended in the meantime. The next round shows what is left.
      void system
        .bank(participant)
        .database.endByHand(participant, id, byHand)
        .catch(() => undefined)
    }
    simulation.plan(pauseMs, resolve)
  }
  simulation.plan(endWithinMs, resolve)
}
