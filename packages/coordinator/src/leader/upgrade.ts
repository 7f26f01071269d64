import type { ReplyAddress } from '@verdict/protocol'
import { firstFormat, formatOf } from '../core/machine/format.ts'
import { type LeaderContext, unanswered } from './leader-context.ts'

/**
 * Raises the format, so that no operator has to. A new group gets the format of its manifest with its first command. An
 * older group gets `leastFormat` only once every member has replied, because an absent one may have an old release.
 */
export function upgradeUnasked(context: LeaderContext): void {
  const { clock, space, manifest, leastFormat = firstFormat, replica, settings, propose, observe } = context
  const { format: initial = firstFormat } = manifest
  if (context.isStopped || formatOf(space) >= Math.max(initial, leastFormat)) return
  const checkLater = (): void => {
    if (!context.isStopped) clock.after(settings.resendMs, () => upgradeUnasked(context))
  }
  const isNew = formatOf(space) < initial
  if (!isNew && replica.status().followers?.some(({ matchIndex, isSilent }) => matchIndex === 0 || isSilent)) {
    checkLater()
    return
  }
  const format = isNew ? initial : leastFormat
  propose({ kind: 'upgrade', to: format }).then(() => {
    observe({ kind: 'upgraded', format })
    upgradeUnasked(context)
  }, checkLater)
}

/**
 * Raises the group's format at the request of an operator, who has checked that every replica can read it. Replies with
 * the resulting format. If no reply arrives, the format may or may not have been raised, and the command can be
 * repeated.
 */
export function upgrade(
  { machineVersion, space, publisher, propose, observe }: LeaderContext,
  to: number,
  replyTo: ReplyAddress,
): void {
  const { newestFormat } = machineVersion
  if (to > newestFormat) {
    const message = `The leader reads formats up to ${newestFormat}, not ${to}. Start the newer release on every replica first.`
    publisher.reply(replyTo, { type: 'failure', code: 'unreadable-format', message })
    return
  }
  const answer = (): void => publisher.reply(replyTo, { type: 'upgraded', format: formatOf(space) })
  if (to <= formatOf(space)) {
    answer()
    return
  }
  propose({ kind: 'upgrade', to }).then(() => {
    observe({ kind: 'upgraded', format: formatOf(space) })
    answer()
  }, unanswered)
}
