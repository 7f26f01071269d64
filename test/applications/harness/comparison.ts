// Compares the steps of a run with those of the plain run.

export const runs = ['plain', 'joined', 'aborted'] as const
export type Run = (typeof runs)[number]

export interface Row {
  readonly table: string
  readonly values: unknown
}

/** An update appears as a removed and an added row. */
export interface RowChange extends Row {
  readonly change: 'added' | 'removed'
}

/** What the application's process has spent. */
export interface Cost {
  /** The round trips to its database. */
  readonly roundTrips: number
  readonly cpuMs: number
}

/** What one attempt at a step has returned and written. */
export interface Attempt {
  /** One response for each piece of work. */
  readonly responses: readonly ({ readonly value: unknown } | { readonly error: string })[]
  readonly rows: readonly RowChange[]
  /** The number of rows that it has added in the second service. */
  readonly ledgerEntries: number
  /** The errors of its transactions other than the forced abort, with their causes. */
  readonly errors: readonly string[]
  /** The number of its transactions that got as far as the forced abort. */
  readonly forcedAborts: number
  /** Until its responses have arrived. */
  readonly cost?: Cost
}

export interface StepResult extends Attempt {
  readonly name: string
  readonly writes: boolean
  /** The sources of the patterns in the step's options. */
  readonly fails?: string | undefined
  readonly randomKeys?: string | undefined
  /** The earlier attempt that was forced to abort. */
  readonly aborted?: Attempt | undefined
}

export interface AcceptedDifference {
  readonly step: string
  /** Matches each line that describes a difference of the step. */
  readonly difference: RegExp
  /** Whether it is a consequence of a forced abort, and so is accepted only in that run. */
  readonly followsAbort?: boolean
  readonly reason: string
}

export interface ComparisonRules {
  /**
   * The keys and columns whose values differ between any two runs, as `key` or as `table.column`. Times, UUIDs, ULIDs
   * and hashes need no entry.
   */
  readonly randomKeys: RegExp
  /** The keys of the lists whose order the application promises. */
  readonly orderedLists: RegExp
  readonly acceptedDifferences: readonly AcceptedDifference[]
}

/** Matches only the refusal of a write that asks to commit independently of an open inner transaction. */
export const refusedIndependentCommit = /^refused .*Code wrote or locked rows through the pool, or in a second/s

const randomText = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\dA-HJKMNP-TV-Z]{26}|\b[\da-f]{24,}\b|eyJ[\w.-]{40,}/g
const time = /\d{4}-\d\d-\d\d[T ]\d\d:[\d:.]+(?:Z|\+00:00)?/g
/** How many characters a report shows before and after the first difference of two texts. */
const shownBefore = 100
const shownAfter = 300

/** Returns the rows that differ between two states of a database. */
export function changedRows(before: readonly Row[], after: readonly Row[]): RowChange[] {
  return [
    ...without(before, after).map((row) => ({ ...row, change: 'removed' as const })),
    ...without(after, before).map((row) => ({ ...row, change: 'added' as const })),
  ]
}

/** Describes each step of the plain run that does not end as the scenario says, and so would test something else. */
export function findUnexpectedEnds(plain: readonly StepResult[]): string[] {
  return plain.flatMap(({ name, responses, fails, writes, rows }) => {
    const errors = responses.flatMap((response) => ('error' in response ? response.error : []))
    const error = errors.join(' ')
    if (fails !== undefined) return new RegExp(fails).test(error) ? [] : `${name}: "${error}" instead of /${fails}/`
    if (errors.length > 0) return `${name}: ${error}`
    return writes && rows.length === 0 ? `${name}: it has written nothing` : []
  })
}

/** Describes each step that differs from the plain run, and each accepted difference that has not occurred. */
export function findDifferences(
  plain: readonly StepResult[],
  other: readonly StepResult[],
  rules: ComparisonRules,
): string[] {
  const found = plain.map((expected, index) => {
    const actual = other[index]
    const lines = actual?.name === expected.name ? compareStep(expected, actual, rules) : ['the step has not run']
    return { name: expected.name, lines, errors: [...(actual?.aborted?.errors ?? []), ...(actual?.errors ?? [])] }
  })
  const hasAborts = other.some(({ aborted }) => aborted !== undefined)
  const accepted = rules.acceptedDifferences.filter(({ followsAbort }) => hasAborts || !followsAbort)
  const accepts = ({ step, difference }: AcceptedDifference, name: string, line: string): boolean =>
    step === name && difference.test(line)
  const unexpected = found.flatMap(({ name, lines, errors }) => {
    const rest = lines.filter((line) => !accepted.some((one) => accepts(one, name, line)))
    const causes = errors.filter((error) => !rest.some((line) => line.includes(error)))
    return rest.length === 0 ? [] : [name, ...rest, ...new Set(causes)].join('\n  ')
  })
  const outdated = accepted
    .filter((one) => !found.some(({ name, lines }) => lines.some((line) => accepts(one, name, line))))
    .map(({ step, difference }) => `${step}\n  the accepted difference ${difference} has not occurred`)
  return [...unexpected, ...outdated]
}

function compareStep(plain: StepResult, other: StepResult, rules: ComparisonRules): string[] {
  const sources = [rules.randomKeys.source, plain.randomKeys ?? []].flat()
  const masking = { ...rules, randomKeys: new RegExp(sources.join('|')) }
  const show = (value: unknown, table = ''): string => JSON.stringify(mask(value, table, masking))
  const showRows = ({ rows }: Attempt): string[] =>
    rows.map(({ change, table, values }) => `${change} ${table} ${show(values, table)}`).sort()
  const commits = plain.writes ? plain.responses.filter((response) => 'value' in response).length : 0
  const lines: string[] = []

  const { aborted } = other
  if (aborted !== undefined) {
    lines.push(...showRows(aborted).map((row) => `left after the abort: ${row}`))
    if (aborted.ledgerEntries > 0) lines.push(`left after the abort: ${aborted.ledgerEntries} rows of the ledger`)
    if (aborted.forcedAborts !== commits) lines.push(`refused before the forced abort: ${aborted.errors.join('\n')}`)
  }

  const isRefused = commits > 0 && other.responses.every((response) => 'error' in response)
  if (isRefused && other.rows.length === 0 && other.ledgerEntries === 0)
    return [...lines, `refused with nothing written: ${other.errors.join('\n') || show(other.responses)}`]

  const [expected, actual] = [show(plain.responses), show(other.responses)]
  if (expected !== actual) lines.push(`response: ${firstDifference(expected, actual)}`)
  lines.push(...compareRows(showRows(plain), showRows(other)))
  if (other.ledgerEntries !== commits) lines.push(`the ledger has ${other.ledgerEntries} new rows, not ${commits}`)
  return lines
}

/** Each text begins with the change and the table. A row that has a counterpart is shown only where they differ. */
function compareRows(plain: readonly string[], other: readonly string[]): string[] {
  const headOf = (row: string): string => row.split(' ', 2).join(' ')
  const surplus = Map.groupBy(without(other, plain), headOf)
  const lines = without(plain, other).map((row) => {
    const counterpart = surplus.get(headOf(row))?.shift()
    if (counterpart === undefined) return `only without Verdict: ${row}`
    return `other values: ${headOf(row)}: ${firstDifference(row, counterpart)}`
  })
  return [...lines, ...[...surplus.values()].flat().map((row) => `only with Verdict: ${row}`)]
}

/** Replaces what is random, and sorts keys and the lists that have no promised order. */
function mask(value: unknown, key: string, rules: ComparisonRules): unknown {
  if (typeof value === 'string') {
    const parsed = parseObject(value)
    return parsed === undefined ? maskText(value) : { json: mask(parsed, key, rules) }
  }
  if (value === null || typeof value !== 'object') return value
  if (Array.isArray(value)) {
    const items = value.map((item) => mask(item, key, rules))
    return key !== '' && rules.orderedLists.test(key) ? items : items.sort(byJson)
  }
  const entries = Object.entries(value).map(([name, inner]) => {
    const isRandom = inner !== null && [name, `${key}.${name}`].some((one) => rules.randomKeys.test(one))
    return [maskText(name), isRandom ? '<random>' : mask(inner, name, rules)]
  })
  return Object.fromEntries(entries.sort(byJson))
}

/** Applications also store JSON in columns of text. */
function parseObject(text: string): unknown {
  try {
    return text.startsWith('{') ? JSON.parse(text) : undefined
  } catch {
    return undefined
  }
}

function maskText(text: string): string {
  return text.replaceAll(randomText, '<id>').replaceAll(time, '<time>')
}

function byJson(a: unknown, b: unknown): number {
  return JSON.stringify(a).localeCompare(JSON.stringify(b))
}

/** Returns the items that remain when each of the others cancels one equal item. */
function without<T>(items: readonly T[], others: readonly T[]): T[] {
  const unused = Map.groupBy(others, (other) => JSON.stringify(other))
  return items.filter((item) => unused.get(JSON.stringify(item))?.pop() === undefined)
}

function firstDifference(expected: string, actual: string): string {
  let at = 0
  while (expected[at] === actual[at]) at += 1
  const excerpt = (text: string): string => text.slice(Math.max(0, at - shownBefore), at + shownAfter)
  return `${excerpt(actual)} instead of ${excerpt(expected)}`
}
