/** The kinds of faults that `crashTest` can find: docs/guides/testing.md#testing-crashes. */
export type FaultKind =
  | 'outside' // The operation writes outside the branch's transaction.
  | 'ended' // The operation commits or rolls back the branch's transaction itself.
  | 'race' // An update is lost when two calls run at the same time.
  | 'unawaited' // The operation does not await a statement.
  | 'swallowed' // The operation continues after a failed statement, and commits the rest of its work.
  | 'memory' // State from a run that was rolled back affects the next run.
  | 'varies' // The operation behaves differently in two runs on the same data.
  | 'locked' // The operation leaves a lock behind.
  | 'unplain' // The result cannot be serialized, or the caller would receive a different value.
  | 'slow' // The operation does not return in time.
  | 'network' // The operation opens a network connection or sends a request.
  | 'refused' // The example call is refused.
  | 'unseen' // The example call changes nothing that `state` returns.
  | 'unsteady' // `reset` does not restore the same data each time.

/** A fault that `crashTest` found at one crash point. */
export interface Fault {
  readonly kind: FaultKind
  /** What would go wrong, and the likely cause. */
  readonly sentence: string
  /** What to do about it. */
  readonly remedy: string
  /** Details of what the kit observed. */
  readonly seen?: string
  /** If two faults have the same kind, the one with the higher rank is more informative. */
  readonly rank: number
}

/** Faults that are only symptoms of another one, and are not reported beside it. */
const explains: Readonly<Partial<Record<FaultKind, readonly FaultKind[]>>> = {
  unawaited: ['swallowed', 'race', 'memory', 'varies', 'slow'],
  outside: ['race', 'memory', 'varies', 'swallowed', 'network'],
  ended: ['outside', 'race', 'network'],
  race: ['network'],
  slow: ['network', 'race'],
  locked: ['network', 'race'],
  varies: ['memory', 'race'],
}

/** Returns one fault for each cause, the one with the highest rank, in the order in which they were found. */
export function causes(found: readonly Fault[]): readonly Fault[] {
  const kinds = new Set(found.map(({ kind }) => kind))
  const explained = new Set([...kinds].flatMap((kind) => explains[kind] ?? []))
  return [...Map.groupBy(found, ({ kind }) => kind)]
    .filter(([kind]) => !explained.has(kind))
    .map(([, faults]) => faults.reduce((best, fault) => (fault.rank > best.rank ? fault : best)))
}
