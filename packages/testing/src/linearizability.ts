/** An operation on an object, with the times of its call and its return. */
export interface ObservedOperation<Input, Output> {
  readonly input: Input
  /**
   * The reply that the caller got. Undefined if it is not known: the operation took effect at some time after
   * `calledAt`, or never.
   */
  readonly output: Output | undefined
  /** Times of one clock. No two are equal. */
  readonly calledAt: number
  /** Infinite if the output is not known. */
  readonly returnedAt: number
}

/** A model of how an object behaves when operations run one after another, for `linearize`. */
export interface SequentialObject<Input, Output> {
  /** The initial state. Two states are equal if their texts are. */
  readonly initial: string
  /**
   * Returns the state after an operation, or undefined if the operation cannot have this output in that state. An
   * unknown output is always possible.
   */
  readonly apply: (state: string, input: Input, output: Output | undefined) => string | undefined
  /** Whether an operation with this output leaves every state unchanged in which it is possible. */
  readonly changesNothing: (input: Input, output: Output | undefined) => boolean
}

/** The result of `linearize`. */
export interface Linearization<Input, Output> {
  /** `undecided` if there are too many orders to try all of them. */
  readonly outcome: 'linearizable' | 'impossible' | 'undecided'
  /** An order in which all operations can have taken effect. If there is none, the longest partial one. */
  readonly order: readonly ObservedOperation<Input, Output>[]
}

/** 100 times what most linearizable histories of the simulation need. Others may have more orders than can be tried. */
const maxVisited = 300_000

/** A call or a return in the history. Events of placed operations are removed from the linked list. */
interface HistoryEvent {
  readonly kind: 'call' | 'return'
  readonly operation: number
  before: HistoryEvent | undefined
  after: HistoryEvent | undefined
  /** The return of the operation, if it has returned. */
  end: HistoryEvent | undefined
}

/**
 * Checks linearizability: searches for a sequential order that explains all observed operations on one object. It uses
 * the algorithm of Wing and Gong (1993) with the memoization of Lowe (2017), as Porcupine does.
 */
export function linearize<Input, Output>(
  object: SequentialObject<Input, Output>,
  operations: readonly ObservedOperation<Input, Output>[],
): Linearization<Input, Output> {
  const start = historyOf(operations)
  const placed = new Uint32Array(Math.ceil(operations.length / 32))
  const visited = new Set<string>()
  const path: { readonly moment: HistoryEvent; readonly state: string }[] = []
  let open = operations.filter(({ returnedAt }) => Number.isFinite(returnedAt)).length
  let state = object.initial
  let longest: readonly number[] = []
  let moment = start.after
  const orderOf = (indexes: readonly number[]): readonly ObservedOperation<Input, Output>[] =>
    indexes.map((index) => operations[index] as ObservedOperation<Input, Output>)

  while (open > 0) {
    if (visited.size > maxVisited) return { outcome: 'undecided', order: orderOf(longest) }
    if (moment?.kind === 'call') {
      const { input, output } = operations[moment.operation] as ObservedOperation<Input, Output>
      const next = object.apply(state, input, output)
      if (next !== undefined && isNew(visited, placed, moment.operation, next)) {
        path.push({ moment, state })
        state = next
        flip(placed, moment.operation)
        removeEvents(moment)
        if (moment.end !== undefined) open--
        moment = start.after
      } else moment = moment.after
      continue
    }
    // An operation returns before it has a position in the order, or the history ends, so an earlier choice was wrong.
    if (path.length > longest.length) longest = path.map((step) => step.moment.operation)
    for (;;) {
      const last = path.pop()
      if (last === undefined) return { outcome: 'impossible', order: orderOf(longest) }
      state = last.state
      flip(placed, last.moment.operation)
      restoreEvents(last.moment)
      if (last.moment.end !== undefined) open++
      moment = last.moment.after
      const { input, output } = operations[last.moment.operation] as ObservedOperation<Input, Output>
      if (!object.changesNothing(input, output)) break
    }
  }
  return { outcome: 'linearizable', order: orderOf(path.map((step) => step.moment.operation)) }
}

/** Splits a history by object. It is linearizable if the history of each object is. */
export function byObject<Input, Output>(
  operations: readonly ObservedOperation<Input, Output>[],
  objectOf: (input: Input) => string,
): ReadonlyMap<string, readonly ObservedOperation<Input, Output>[]> {
  return Map.groupBy(operations, ({ input }) => objectOf(input))
}

/** Returns the linked list of all calls and returns in the order of time, with an empty first element. */
function historyOf(operations: readonly ObservedOperation<unknown, unknown>[]): HistoryEvent {
  const timed: { readonly at: number; readonly moment: HistoryEvent }[] = []
  for (const [operation, { calledAt, returnedAt }] of operations.entries()) {
    const blank = { operation, before: undefined, after: undefined, end: undefined }
    const end: HistoryEvent | undefined = Number.isFinite(returnedAt) ? { kind: 'return', ...blank } : undefined
    timed.push({ at: calledAt, moment: { kind: 'call', ...blank, end } })
    if (end !== undefined) timed.push({ at: returnedAt, moment: end })
  }
  const start: HistoryEvent = { kind: 'call', operation: -1, before: undefined, after: undefined, end: undefined }
  let last = start
  for (const { moment } of timed.sort((one, other) => one.at - other.at)) {
    last.after = moment
    moment.before = last
    last = moment
  }
  return start
}

function removeEvents(moment: HistoryEvent): void {
  for (const one of [moment, moment.end]) {
    if (one === undefined) continue
    if (one.before !== undefined) one.before.after = one.after
    if (one.after !== undefined) one.after.before = one.before
  }
}

/** Undoes `removeEvents`, in reverse order. */
function restoreEvents(moment: HistoryEvent): void {
  for (const one of [moment.end, moment]) {
    if (one === undefined) continue
    if (one.before !== undefined) one.before.after = one
    if (one.after !== undefined) one.after.before = one
  }
}

function flip(placed: Uint32Array, operation: number): void {
  const word = operation >>> 5
  placed[word] = (placed[word] ?? 0) ^ (1 << (operation & 31))
}

/** Records that the operation leads to this state. False if that combination was tried before. */
function isNew(visited: Set<string>, placed: Uint32Array, operation: number, state: string): boolean {
  flip(placed, operation)
  const key = `${placed.join(' ')} ${state}`
  flip(placed, operation)
  if (visited.has(key)) return false
  visited.add(key)
  return true
}
