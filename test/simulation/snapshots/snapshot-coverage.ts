import type { TransactionId } from '@verdict/protocol'
import { readMessage } from '../read-message.ts'
import { replayerName } from '../replayer.ts'
import type { System } from '../system.ts'

/** The states that histories of snapshots count. */
export const snapshotStates: readonly string[] = [
  'accepted at the first attempt',
  'accepted after a spoiled attempt',
  'accepted with an ignored group',
  'refused: another group',
  'unavailable within the budget',
  'aborted in the callback',
  'spoiled: the barrier had ended',
  'spoiled: a listed branch may be committed',
  'spoiled: a gate had timed out',
  'spoiled: withdrawn before the lift',
  'queued at the leader',
  'barrier raised by a deposed leader',
  'second barrier for one attempt',
  'lift with prepared branches',
  'logged commit held',
  'one-phase commit held',
  ...['logged', 'one-phase', 'plain'].flatMap((kind) => [
    `concurrent ${kind} write seen`,
    `concurrent ${kind} write not seen`,
  ]),
]

/** Reports the states that messages show. The workload and the checker report the others. */
export function observeSnapshotStates(system: System, reach: (state: string) => void): void {
  const tokens = new Map<TransactionId, string>()
  const isDeposed = (replica: string): boolean => {
    const term = system.coordinators.get(replica)?.status().term ?? Infinity
    return system.running().some((other) => other.status().role === 'leader' && other.status().term > term)
  }
  system.simulation.network.observe((departing) => {
    const message = departing.from === replayerName ? undefined : readMessage(departing)
    if (message?.type === 'held') {
      const { id, answer } = message
      if (answer.kind === 'queued') reach('queued at the leader')
      else {
        if (isDeposed(departing.from)) reach('barrier raised by a deposed leader')
        if ((tokens.get(id) ?? answer.token) !== answer.token) reach('second barrier for one attempt')
        tokens.set(id, answer.token)
      }
    } else if (message?.type === 'lift') {
      if (message.token === undefined) {
        reach('spoiled: withdrawn before the lift')
        tokens.delete(message.id)
      } else if (message.prepared.length > 0) reach('lift with prepared branches')
    } else if (message?.type === 'lifted') {
      // Only the first reply to a lift with a token counts.
      if (!tokens.delete(message.id)) return
      if (message.answer.kind === 'ended') reach('spoiled: the barrier had ended')
      if (message.answer.kind === 'unapplied') reach('spoiled: a listed branch may be committed')
    } else if (message?.type === 'result' && message.result.kind === 'refused') {
      if (message.result.reason.message.includes('the gate has timed out')) reach('spoiled: a gate had timed out')
    }
  })
}
