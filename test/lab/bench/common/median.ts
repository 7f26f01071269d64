/** The middle value, or the mean of the two middle values. It is 0 if there are no values. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = (sorted.length - 1) / 2
  return ((sorted[Math.floor(middle)] ?? 0) + (sorted[Math.ceil(middle)] ?? 0)) / 2
}

/** What single rounds gave. */
export interface Spread {
  readonly median: number
  readonly min: number
  readonly max: number
}

export function spreadOf(ratios: readonly number[]): Spread {
  return { median: median(ratios), min: Math.min(...ratios), max: Math.max(...ratios) }
}

export function textOf({ median: middle, min, max }: Spread): string {
  return `${middle.toFixed(3)} (${min.toFixed(2)}..${max.toFixed(2)})`
}

/** The median of each of these figures by itself. */
export function mediansOf<Figure extends string>(
  figures: readonly Figure[],
  all: readonly Readonly<Record<Figure, number>>[],
): Record<Figure, number> {
  return Object.fromEntries(figures.map((figure) => [figure, median(all.map((one) => one[figure]))])) as Record<
    Figure,
    number
  >
}
