import { plus } from '../core/log/entry.ts'
import { decodeMembership, type Membership } from '../core/log/membership.ts'
import type { LogStore } from './store.ts'

/** Returns the members according to the last entry of a store, as its replica would when it starts. */
export function latestMembership(store: LogStore): Membership {
  const { appliedIndex, membership } = store.state
  const unapplied = appliedIndex < store.lastIndex ? store.read(plus(appliedIndex, 1), Infinity, Infinity) : []
  const latest = unapplied.findLast(({ kind }) => kind === 'members')
  return (latest && decodeMembership(latest.command)) ?? membership
}
