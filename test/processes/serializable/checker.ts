// Finds what no serial order explains in a history of appends to lists and reads of them.

/** What a transaction has seen of a list. With `appended`, it has then added that number, which no other step adds. */
export interface Step {
  readonly key: string
  readonly seen: readonly number[]
  readonly appended?: number
}

export interface Observed {
  /** `refused`: the callback has thrown, and the error was reported as it is. Its reads must be consistent too. */
  readonly outcome: 'committed' | 'refused' | 'aborted' | 'unknown'
  readonly steps: readonly Step[]
  /** What its lost attempts have appended, and its inner transactions that were rolled back. */
  readonly undone?: readonly number[]
}

/** Returns the anomalies of a history, given the lists at its end. */
export function findAnomalies(history: readonly Observed[], lists: ReadonlyMap<string, readonly number[]>): string[] {
  const anomalies: string[] = []
  const present = new Set([...lists.values()].flat())
  const writers = new Map<number, number>()
  const valid = new Map<number, Observed>()
  for (const [index, transaction] of history.entries()) {
    const { outcome, steps, undone = [] } = transaction
    const appended = steps.flatMap((step) => step.appended ?? [])
    const kept = appended.filter((item) => present.has(item))
    const hasCommitted = outcome === 'committed' || (outcome === 'unknown' && kept.length > 0)
    if (kept.length !== (hasCommitted ? appended.length : 0))
      anomalies.push(`transaction ${index} is ${outcome}, with ${kept.length} of ${appended.length} appends`)
    if (undone.some((item) => present.has(item))) anomalies.push(`transaction ${index} has kept an undone append`)
    for (const item of kept) writers.set(item, index)
    if (hasCommitted || outcome === 'refused') valid.set(index, transaction)
  }
  const successors = new Map([...valid.keys()].map((index) => [index, new Set<number>()]))
  const order = (first: number | undefined, second: number | undefined): void => {
    if (first !== undefined && second !== undefined && first !== second) successors.get(first)?.add(second)
  }
  const writerOf = (item: number | undefined): number | undefined => writers.get(item ?? -1)
  // Each append reads first, so these two kinds of edge include those between writers.
  for (const [index, { steps }] of valid)
    for (const { key, seen } of steps) {
      const list = lists.get(key) ?? []
      if (seen.some((item, at) => list[at] !== item)) anomalies.push(`transaction ${index} saw another ${key}`)
      order(writerOf(seen.at(-1)), index)
      order(index, writerOf(list[seen.length]))
    }
  const cycle = findCycle(successors)
  return cycle === undefined ? anomalies : [...anomalies, `cycle: ${JSON.stringify(cycle.map((one) => history[one]))}`]
}

function findCycle(successors: ReadonlyMap<number, ReadonlySet<number>>): number[] | undefined {
  const done = new Set<number>()
  const path: number[] = []
  const visit = (node: number): number[] | undefined => {
    if (done.has(node)) return undefined
    if (path.includes(node)) return path.slice(path.indexOf(node))
    path.push(node)
    for (const next of successors.get(node) ?? []) {
      const cycle = visit(next)
      if (cycle !== undefined) return cycle
    }
    done.add(node)
    path.pop()
    return undefined
  }
  // From the end of the history, so that the search stays shallow.
  for (const node of [...successors.keys()].toReversed()) {
    const cycle = visit(node)
    if (cycle !== undefined) return cycle
  }
  return undefined
}
