import { cutReason, type Reason, reasonCodes } from '@verdict/protocol'
import type { Victim } from '@verdict/protocol/internal'

const remedy =
  'To avoid deadlocks, call services and lock rows in the same order in all transactions. A submit needs ordered: true, which calls services in the order of their names.'

/** The reason of a branch that was rolled back to break a deadlock across services. */
export function deadlockReason({ cycle, length }: Victim): Reason {
  const waits = cycle.map(({ participant, what }, at) => {
    const next = at === length - 1 ? 'this transaction' : (cycle[at + 1]?.id ?? 'further transactions')
    return `waits in ${participant} (${what}) for ${next}`
  })
  const [own, holder] = cycle
  return cutReason({
    code: reasonCodes.deadlock,
    // The remedy comes first, because the description of a long cycle is cut.
    message: `This transaction was rolled back to break a deadlock of ${length} transactions. ${remedy} This transaction ${waits.join(', which ')}.`,
    retryable: true,
    ...(own && holder && { heldBy: [{ what: own.what, transaction: holder.id }] }),
  })
}
