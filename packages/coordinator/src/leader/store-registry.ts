import type { KnownStore, Move, OwnerName, ParticipantName, Recall, ReplyAddress } from '@verdict/protocol'
import { formatOf } from '../core/machine/format.ts'
import { otherStoreOf, storeOf } from '../core/machine/participant-stores.ts'
import { type LeaderContext, unanswered } from './leader-context.ts'
import type { RefusedStores } from './refused-stores.ts'

/**
 * A starting instance reports its store, and learns whether the group remembers another one (rule R9). If the proposal fails no reply is sent: the
 * instance sends its store again to the next leader.
 */
export function recallStore(
  { group, publisher, space, settings, propose, afterLeadershipCheck }: LeaderContext,
  participant: ParticipantName,
  { instance, store, onlyAsks: isQueryOnly }: Recall,
  refusedStores: RefusedStores,
): void {
  if (isQueryOnly) {
    afterLeadershipCheck(() => {
      const isRemembered = storeOf(space, participant)?.mark === store.mark
      publisher.recalled(participant, instance, { type: 'recalled', group, ...(isRemembered && { isRemembered }) })
    })
    return
  }
  const other = (): KnownStore | undefined => otherStoreOf(space, participant, store.mark)
  const answer = (): void => {
    const found = other()
    const conflict = found && { other: { mark: found.mark, text: found.text } }
    if (found === undefined) refusedStores.accepted(participant, store.text)
    else refusedStores.refused(participant, { known: found.text, found: store.text })
    publisher.recalled(participant, instance, { type: 'recalled', group, detectsDeadlocks: true, ...conflict })
  }
  const isNewStore = storeOf(space, participant)?.mark !== store.mark && other() === undefined
  if (isNewStore && settings.rememberStores && formatOf(space) >= 2) {
    propose({ kind: 'stand', participant, store }).then(answer, unanswered)
  } else afterLeadershipCheck(answer)
}

/** An operator declares that a participant has moved to another store. `as` is the owner's name that the command was sent under. */
export function moveStore(
  { publisher, clock, space, propose, afterLeadershipCheck, observe }: LeaderContext,
  { participant, order }: Move,
  as: OwnerName,
  replyTo: ReplyAddress,
): void {
  const answer = (): void => {
    const store = storeOf(space, participant)
    publisher.reply(replyTo, { type: 'moved', ...(store && { store }) })
  }
  const remembered = storeOf(space, participant)
  if (order === undefined || remembered?.mark !== order.from || remembered.left !== undefined) {
    afterLeadershipCheck(answer)
    return
  }
  const { from, by, because } = order
  const resolution = { by, as, because, atMs: Math.round(clock.wallMs()) }
  propose({ kind: 'leave', participant, from, resolution }).then(() => {
    observe({ kind: 'moved', participant, from: remembered.text, by, as })
    answer()
  }, unanswered)
}
