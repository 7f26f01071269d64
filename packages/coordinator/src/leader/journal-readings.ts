import { groupOf, type OwnerName, type ParticipantName, type ReplyAddress } from '@verdict/protocol'
import {
  isEarlierIncarnation,
  type JournalAnswer,
  maxJournals,
  type ParticipantJournal,
  type ProvenOutcome,
  type ReadJournals,
} from '@verdict/protocol/internal'
import { BoundedMap } from '@verdict/runtime/internal'
import { recordOf } from '../core/machine/records.ts'
import type { LeaderContext } from './leader-context.ts'

/** The queries whose answers are kept. An operator runs one at a time. */
const maxQueries = 16

/** Passes an operator's queries on to all instances, and collects their answers (rule R41). It decides nothing. */
export class JournalReadings {
  readonly #context: LeaderContext
  readonly #answers = new BoundedMap<number, Map<ParticipantName, ParticipantJournal>>(maxQueries)

  constructor(context: LeaderContext) {
    this.#context = context
  }

  /** Each repeat of the request is announced again, because a message may have been lost. */
  take({ n, ids, finish }: ReadJournals, as: OwnerName, replyTo: ReplyAddress): void {
    const { announce, observe, publisher } = this.#context
    const known = this.#answers.get(n)
    if (known === undefined) this.#answers.set(n, new Map())
    const allowed = finish !== undefined && this.#isStranded(finish) ? finish : undefined
    if (allowed && known === undefined)
      observe({ kind: 'forced', id: allowed.id, outcome: allowed.outcome, by: allowed.by, as })
    announce({ readJournals: { n, ids, ...(allowed && { finish: allowed }) } })
    publisher.reply(replyTo, { type: 'journalsRead', participants: [...(known?.values() ?? [])] })
  }

  answered(participant: ParticipantName, { n, entries }: JournalAnswer): void {
    const answers = this.#answers.get(n)
    if (answers === undefined || (!answers.has(participant) && answers.size >= maxJournals)) return
    if (entries !== undefined || !answers.has(participant))
      answers.set(participant, { participant, ...(entries && { entries }) })
  }

  /** Whether no log can give this branch an outcome any more. Any other branch must wait for its record. */
  #isStranded({ id, participant }: ProvenOutcome): boolean {
    const { group, space, stuck } = this.#context
    if (isEarlierIncarnation(groupOf(id), group)) return true
    return recordOf(space, id) === undefined && stuck.isQuarantined(id, participant)
  }
}
