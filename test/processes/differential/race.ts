/** The points at which the code of a withdrawal waits for the other one. */
export interface Racer {
  /** Its row in the ledger. */
  readonly row: 0 | 1
  /** The earlier steps are done. */
  start(): Promise<void>
  /** It has added up the ledger, and has not acted on the sum yet. */
  checked(): Promise<void>
  /** Its code has returned or thrown. Its transaction is still open. */
  finish(): Promise<void>
}

/**
 * Orders two withdrawals so that they overlap in the worst way, however fast the machine is:
 *
 * 1. Both run their earlier steps, which may give their branches a view of the data and an isolation level.
 * 2. The first takes its lock, and adds up the ledger.
 * 3. The second runs until it waits for a lock or has finished.
 * 4. The first writes, and releases what it can release.
 * 5. The second again runs as far as it can. Only then may the first commit.
 *
 * @param hasLockWait asks the server whether a statement waits for a lock
 */
export function createRacers(hasLockWait: () => Promise<boolean>): readonly [Racer, Racer] {
  const secondIsReady = Promise.withResolvers<void>()
  const firstHasChecked = Promise.withResolvers<void>()
  let hasSecondFinished = false

  const letSecondRun = async (): Promise<void> => {
    firstHasChecked.resolve()
    while (!hasSecondFinished) if (await hasLockWait()) return
  }
  return [
    { row: 0, start: () => secondIsReady.promise, checked: letSecondRun, finish: letSecondRun },
    {
      row: 1,
      start() {
        secondIsReady.resolve()
        return firstHasChecked.promise
      },
      checked: () => Promise.resolve(),
      async finish() {
        secondIsReady.resolve()
        hasSecondFinished = true
      },
    },
  ]
}
