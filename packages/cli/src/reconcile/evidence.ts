// What the answers of the participants prove about a transaction without an outcome (rule R41). It does no I/O.
import {
  maxOwnerNameLength,
  type Outcome,
  ownerOf,
  type ParticipantName,
  parseId,
  type TransactionId,
  type Unaccounted,
} from '@verdict/protocol'
import type { JournalEntry, ParticipantJournal } from '@verdict/protocol/internal'

/** A transaction that holds locks, and for which the group has no outcome. */
export interface OpenTransaction {
  readonly id: TransactionId
  /** What a restored group knows. Undefined for a branch in quarantine, and for one of a lost group. */
  readonly unaccounted?: Unaccounted | undefined
  readonly isQuarantined?: boolean
}

export interface Entry extends JournalEntry {
  readonly participant: ParticipantName
}

export interface Evidence {
  /** Undefined if the answers prove nothing. */
  readonly outcome: Outcome | undefined
  /** The proof, or what is missing. */
  readonly why: string
  readonly prepared: readonly Entry[]
  /** The services that may have taken part, and whose instance has not read its journal. */
  readonly unread: readonly ParticipantName[]
  /** Those that have not answered at all. */
  readonly silent: readonly ParticipantName[]
  /** Whether every service that may have taken part has read its journal, and none shows a commit. */
  readonly isUnapplied: boolean
}

/**
 * Returns the outcome that the participants' journals prove for a transaction, or why they prove none. Only an existing
 * journal row or idempotency key is proof. A missing one proves nothing, because the participant may only have read,
 * its database may have been restored, or the retention may have passed.
 * @param services all services that the group knows. Any of them may have taken part if the participants are unknown.
 */
export function weighEvidence(
  { id, unaccounted, isQuarantined }: OpenTransaction,
  answers: readonly ParticipantJournal[],
  services: readonly ParticipantName[],
): Evidence {
  const entries = answers.flatMap(({ participant, entries: all = [] }) =>
    all.filter((entry) => entry.id === id).map((entry) => ({ ...entry, participant })),
  )
  const prepared = entries.filter(({ state }) => state === 'prepared')
  const possible = unaccounted?.missing ? [...unaccounted.heldBy, ...unaccounted.missing] : services
  const answerOf = (name: ParticipantName): ParticipantJournal | undefined =>
    answers.find(({ participant }) => participant === name)
  const silent = possible.filter((name) => answerOf(name) === undefined)
  const unread = possible.filter((name) => !silent.includes(name) && answerOf(name)?.entries === undefined)
  const found = (outcome: Outcome | undefined, why: string, isUnapplied = false): Evidence => {
    return { outcome, why, prepared, unread, silent, isUnapplied }
  }
  // An id from newId() can have several attempts, of which only the digest shows the one that is prepared.
  const isSingle = parseId(id).mark === 'once'
  const isThisAttempt = ({ digest }: Entry): boolean =>
    isSingle || (prepared.length > 0 && prepared.every((branch) => branch.digest === digest))
  const commit = entries.find((entry) => (entry.state === 'committed' || entry.state === 'key') && isThisAttempt(entry))
  const abort = entries.find(({ state }) => state === 'aborted' && isSingle)
  if (commit && abort)
    return found(undefined, `${commit.participant} has committed it, but ${abort.participant} has aborted it.`)
  if (commit?.state === 'key') return found('committed', `${commit.participant} has stored its idempotency key.`)
  if (commit) return found('committed', `${commit.participant} has committed it.`)
  // Where a database may have lost a commit, the row may come from a forced rollback (rule R16).
  if (abort && !isQuarantined && !unaccounted?.mayBeForgotten)
    return found('aborted', `${abort.participant} has aborted it.`)
  const gaps = [
    ...unread.map((name) => `${name} cannot read its database.`),
    ...silent.map((name) => `${name} has not answered.`),
  ]
  if (gaps.length > 0) return found(undefined, gaps.join(' '))
  if (abort) return found(undefined, `${abort.participant} has rolled it back, but possibly on an operator's command.`)
  const other = entries.find(({ state }) => state !== 'prepared')
  if (other || new Set(prepared.map(({ digest }) => digest)).size > 1)
    return found(undefined, 'Its id was also used for another attempt.')
  if (unaccounted === undefined || unaccounted.mayBeForgotten)
    return found(undefined, 'No service has a trace of a commit, but such traces may have expired.')
  if (unaccounted.inLog === 'committed')
    return found(undefined, 'No service has committed it, but the old log has, and its client may have received that.')
  if (unaccounted.missing === undefined && !possible.some((name) => isOwner(name, id)))
    return found(
      undefined,
      `It was begun by ${ownerOf(id)}, which the group does not know. If that is a service, start it.`,
    )
  const unproven =
    'No service shows a commit, but that proves no abort: its client may have been told that it committed.'
  if (unaccounted.missing !== undefined) return found(undefined, unproven, true)
  const further = `Its list of participants is lost, so a service other than ${possible.join(', ')} may have taken part and committed.`
  return found(undefined, `${unproven} ${further}`, true)
}

/** Whether a service has begun the transaction. An id has only the beginning of a long name. */
export function isOwner(service: ParticipantName, id: TransactionId): boolean {
  return service.slice(0, maxOwnerNameLength) === ownerOf(id)
}
