import { states } from './states.ts'

/** How often states were reached in several histories. */
export type Reached = Map<string, number>

const protocolStates = Object.entries(states).flatMap(([rule, own]) => own.map((state) => `${rule} ${state}`))

export function addReached(sums: Reached, reached: ReadonlyMap<string, number>): void {
  for (const [state, times] of reached) sums.set(state, (sums.get(state) ?? 0) + times)
}

/** A table of all states by rule with their counts, and a list of those that were never reached. */
export function coverageReport(
  reached: ReadonlyMap<string, number>,
  names: readonly string[] = protocolStates,
): string {
  const width = Math.max(...names.map((name) => name.length))
  const table = names.map((name) => `${name.padEnd(width)}  ${reached.get(name) ?? 0}`)
  const never = unreached(reached, names)
  const end = never.length === 0 ? 'Every state was reached.' : `Never reached: ${never.join(', ')}`
  return [...table, `${names.length - never.length} of ${names.length} states were reached.`, end].join('\n')
}

/** Names of the states that were not reached. */
export function unreached(reached: ReadonlyMap<string, number>, names: readonly string[] = protocolStates): string[] {
  return names.filter((name) => !reached.has(name))
}

/** States that were reached and are not in the table: the rules do not know them, or a name is misspelt. */
export function unknown(reached: ReadonlyMap<string, number>, names: readonly string[] = protocolStates): string[] {
  return [...reached.keys()].filter((name) => !names.includes(name)).toSorted()
}
