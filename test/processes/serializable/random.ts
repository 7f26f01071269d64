/** Returns a whole number from 0 to `below` - 1. */
export type Random = (below: number) => number

export function randomOf(seed: number): Random {
  let state = seed
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((state / 2 ** 32) * below)
  }
}

export function pick<T>(all: readonly T[], random: Random): T {
  return all[random(all.length)] as T
}
