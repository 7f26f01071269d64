import type { Ballot, Leader, Progress, RaftState } from './state.ts'

/** Returns the size of the smallest majority. Any two majorities have a member in common. */
export function majorityOf(members: number): number {
  return Math.floor(members / 2) + 1
}

/**
 * Returns the highest value that a majority of the members has reached. For example, an entry is committed once it is
 * on the disks of a majority (Raft paper, section 5.3).
 */
export function reachedByMajority(values: readonly number[]): number {
  // This avoids sorting, because a leader calls it in every turn, and sorting even three values allocates a kilobyte.
  let highest: number | undefined
  for (const value of values) {
    if (highest !== undefined && value <= highest) continue
    const reached = values.reduce((count, other) => (other >= value ? count + 1 : count), 0)
    if (reached >= majorityOf(values.length)) highest = value
  }
  return highest ?? 0
}

/**
 * Returns the highest value that a majority of the voters has reached. The leader's `own` value counts only if it is a
 * voter, because a leader that is being removed does not count itself (dissertation, section 4.2.2).
 */
export function reachedByVoters(
  state: Pick<RaftState, 'isVoter'>,
  { followers }: Pick<Leader, 'followers'>,
  own: number,
  reachedBy: (progress: Progress) => number,
): number {
  const values = state.isVoter ? [own] : []
  for (const progress of followers.values()) if (progress.votes) values.push(reachedBy(progress))
  return reachedByMajority(values)
}

/** Returns the result of an election so far. */
export function tally(ballots: Iterable<Ballot>): 'won' | 'lost' | 'open' {
  const counts = { pending: 0, granted: 0, refused: 0 }
  for (const ballot of ballots) counts[ballot]++
  const needed = majorityOf(counts.pending + counts.granted + counts.refused)
  if (counts.granted >= needed) return 'won'
  return counts.granted + counts.pending < needed ? 'lost' : 'open'
}
