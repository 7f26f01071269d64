import type { LogIndex } from '../log/entry.ts'
import type { Effect } from './effect.ts'
import { changeRole } from './role.ts'
import type { RaftState } from './state.ts'
import { endTransfer, resign } from './transfer.ts'

/**
 * Begins the shutdown. A leader has already applied everything that it acknowledged. A follower waits for a message
 * that its leader sent after this request, and applies what is committed by then, because its store may be the only one
 * that survives. It waits for at most the shortest election timeout.
 */
export function requestShutdown(state: RaftState, hasLed: boolean): void {
  const awaitedIndex = hasLed ? state.appliedIndex : undefined
  state.shutdown ??= { hasLeaderContact: false, awaitedIndex, elapsedMs: 0 }
}

export function waitForShutdown({ shutdown }: RaftState, elapsedMs: number): void {
  if (shutdown !== undefined) shutdown.elapsedMs += elapsedMs
}

/**
 * Records contact with the leader. A message within the first heartbeat interval does not count, because it may have
 * been sent before the request, and lack what was committed since.
 */
export function recordLeaderContactInShutdown({ shutdown, settings }: RaftState): void {
  if (shutdown !== undefined && shutdown.elapsedMs >= settings.heartbeatMs) shutdown.hasLeaderContact = true
}

/**
 * Stops the replica once it has nothing left to wait for. The last applied changes are then written.
 * @param openIndex the highest index of a follower's log that may be committed
 */
export function shutDown(state: RaftState, openIndex: LogIndex, effects: Effect[]): void {
  const { shutdown, role, commitIndex, settings } = state
  if (shutdown === undefined || role.kind === 'stopped') return
  if (role.kind === 'follower' && shutdown.hasLeaderContact)
    shutdown.awaitedIndex ??= Math.max(openIndex, role.lag.leaderCommitIndex) as LogIndex
  const isKnown = commitIndex >= (shutdown.awaitedIndex ?? Infinity)
  if (!isKnown && shutdown.elapsedMs < settings.electionTimeoutMinMs) {
    // If this replica was elected while it waited, it must hand over the leadership before it stops.
    if (state.transfer === undefined) resign(state, 'the replica stops', effects)
    return
  }
  endTransfer(state, 'notLeader', effects)
  changeRole(state, { kind: 'stopped' }, 'the replica stops', effects)
}

/** Reports that the last write is on disk, and the store may be closed. */
export function reportShutdown({ shutdown, role, write }: RaftState, effects: Effect[]): void {
  if (shutdown !== undefined && role.kind === 'stopped' && write === undefined) effects.push({ kind: 'stopped' })
}
