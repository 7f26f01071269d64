// The keys of the rows that call trees use. None of them holds money.

const prefix = 'chain '

/** The row that calls of different trees compete for. */
export const sharedRow = `${prefix}shared`

/** The row that counts the writing calls of one tree at one service. */
export function tallyRow(tree: string): string {
  return `${prefix}tally ${tree}`
}

/** The row that one run of an operation writes. */
export function runRow(run: number): string {
  return `${prefix}run ${run}`
}

export function isChainRow(key: string): boolean {
  return key.startsWith(prefix)
}
