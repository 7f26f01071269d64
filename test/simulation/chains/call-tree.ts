import type { SeededRandom } from '@verdict/runtime/simulated'

/** The calls that an operation or a transaction callback makes. */
export interface Caller {
  /** Unique in a history. */
  readonly key: string
  readonly calls: readonly PlannedCall[]
  readonly isParallel: boolean
  /** Whether it ignores the errors of its calls. */
  readonly catches: boolean
}

export interface PlannedCall extends Caller {
  readonly to: string
  /** The name that the operation must get as `caller`. */
  readonly from: string
  readonly writes: boolean
  /**
   * Whether it locks its rows before its calls. Then a second copy waits for the first one. Otherwise both copies
   * delegate.
   */
  readonly locksFirst: boolean
  readonly usesSharedRow: boolean
  readonly pauseMs: number
  readonly refuses: boolean
  /** Whether its caller makes it in `allowRefusal`, and continues if it is refused. */
  readonly isAllowed: boolean
  /** Whether its caller awaits it. */
  readonly isAwaited: boolean
  /** The service to which it defers a call. */
  readonly defersTo: string | undefined
  /** Whether it is the callback of `tx.local` instead of an operation. */
  readonly isLocal: boolean
  /** Whether it is an HTTP request to a route instead of a call of an operation. */
  readonly isHttp: boolean
}

/** One transaction. */
export interface CallTree extends Caller {
  readonly owner: string
  /**
   * What the owner does in its own database before its calls: in `tx.local`, or else in its own branch, as through a
   * joined pool.
   */
  readonly own: PlannedCall | undefined
}

/** The shares of trees or calls that have each feature. */
export interface TreeMix {
  readonly parallel: number
  readonly writing: number
  readonly locksFirst: number
  readonly sharedRow: number
  readonly pausing: number
  readonly deferring: number
  /** Trees in which one operation makes more parallel calls than an instance delegates at once. */
  readonly wide: number
  /** Calls to any service. The others go to a later service in a fixed order, and so never close a cycle. */
  readonly anywhere: number
  /** Calls of the owner below which that order is reversed, so that they may cross with others. */
  readonly reversed: number
  readonly refusing: number
  readonly unawaited: number
  readonly http: number
  readonly allowing: number
}

/** How many delegations an instance sends at once (`delegationWindow`). */
export const delegationWindow = 32

/** Longer than the pause before the owner repeats a call. */
export const maxPauseMs = 700

/** The code with which an operation refuses. */
export const refusalCode = 'declined'

const maxDepth = 3

const plainCall = {
  calls: [],
  isParallel: false,
  catches: false,
  usesSharedRow: false,
  pauseMs: 0,
  refuses: false,
  isAllowed: false,
  isAwaited: true,
  defersTo: undefined,
  isLocal: false,
  isHttp: false,
} as const

/** Most mixes lack most of the features that abort a tree, because an abort hides what the rest of the tree does. */
export function drawTreeMix(random: SeededRandom): TreeMix {
  return {
    parallel: random.pick([0, 0.5, 1]),
    writing: random.pick([0.15, 0.8, 1]),
    locksFirst: random.pick([0, 0.3, 0.7]),
    sharedRow: random.pick([0, 0, 0, 0.3]),
    pausing: random.pick([0, 0, 0.15]),
    deferring: random.pick([0, 0, 0, 0.3]),
    wide: random.pick([0, 0, 0, 0, 0.3]),
    anywhere: random.pick([0, 0, 0, 0, 0.2]),
    reversed: random.pick([0, 0, 0.5]),
    refusing: random.pick([0, 0, 0, 0, 0.15]),
    unawaited: random.pick([0, 0, 0, 0, 0.2]),
    http: 0,
    allowing: 0,
  }
}

/** Where a call stands in its tree. */
interface Position {
  readonly key: string
  readonly depth: number
  /** The services that it calls without closing a cycle. */
  readonly later: readonly string[]
}

/**
 * Draws a tree. Calls follow an order of the services, in which an owner that is a service comes last, so that the
 * others call it back.
 */
export function drawTree(
  random: SeededRandom,
  mix: TreeMix,
  { key, owner, services }: { readonly key: string; readonly owner: string; readonly services: readonly string[] },
): CallTree {
  const isService = services.includes(owner)
  const order = isService ? [...services.filter((name) => name !== owner), owner] : services
  let isWideLeft = random.chance(mix.wide)
  const drawCaller = (name: string, at: Position): Caller => {
    const { depth } = at
    const isWide = isWideLeft && depth === 1 && at.later.length > 0
    if (isWide) isWideLeft = false
    const usual = depth === maxDepth || at.later.length === 0 ? 0 : random.integer(depth < 2 ? 1 : 0, 2)
    const calls = Array.from({ length: isWide ? delegationWindow + random.integer(1, 6) : usual }, (_, index) => {
      const later = depth === 0 && random.chance(mix.reversed) ? at.later.toReversed() : at.later
      const isAnywhere = depth > 0 && !isWide && random.chance(mix.anywhere)
      const to = random.pick(isAnywhere ? services : later.slice(0, 2))
      const below = { key: `${at.key}.${index + 1}`, depth: depth + 1, later: later.slice(later.indexOf(to) + 1) }
      return isWide ? drawPlainCall(name, to, below.key) : drawCall(name, to, below)
    })
    return { key: at.key, calls, isParallel: isWide || random.chance(mix.parallel), catches: random.chance(0.5) }
  }
  const drawPlainCall = (from: string, to: string, callKey: string): PlannedCall => ({
    ...plainCall,
    key: callKey,
    from,
    to,
    writes: random.chance(mix.writing),
    locksFirst: random.chance(mix.locksFirst),
  })
  const drawCall = (from: string, to: string, at: Position): PlannedCall => ({
    ...drawPlainCall(from, to, at.key),
    ...drawCaller(to, at),
    usesSharedRow: random.chance(mix.sharedRow),
    pauseMs: random.chance(mix.pausing) ? random.integer(1, maxPauseMs) : 0,
    refuses: random.chance(mix.refusing),
    isAwaited: !random.chance(mix.unawaited),
    defersTo: random.chance(mix.deferring) ? random.pick(services) : undefined,
    isHttp: mix.http > 0 && random.chance(mix.http),
    isAllowed: mix.allowing > 0 && random.chance(mix.allowing),
  })
  const drawOwn = (): PlannedCall => {
    const call = { ...drawPlainCall(owner, owner, `${key}.own`), isLocal: random.chance(0.5) }
    if (!call.isLocal || random.chance(0.5)) return call
    // A call that leads back to the owner is a cycle here, because the callback of `tx.local` holds its turn.
    const later = random.chance(0.3) ? order : order.slice(0, -1)
    const { calls, ...caller } = drawCaller(owner, { key: call.key, depth: 1, later })
    return { ...call, ...caller, calls: calls.filter(({ to }) => to !== owner) }
  }
  const own = isService && random.chance(0.8) ? drawOwn() : undefined
  return { ...drawCaller(owner, { key, depth: 0, later: order }), owner, own }
}

/**
 * Draws what another copy of a call does. It may have read other data than the first one, and so lock in another order
 * or make no calls.
 */
export function drawCopy(random: SeededRandom, call: PlannedCall): PlannedCall {
  return random.pick([call, call, call, { ...call, locksFirst: !call.locksFirst }, { ...call, calls: [] }])
}

/** The calls of a caller, and those that they lead to. */
function callsBelow({ calls }: Caller): PlannedCall[] {
  return calls.flatMap((call) => [call, ...callsBelow(call)])
}

export function callsOf(tree: CallTree): PlannedCall[] {
  return callsBelow({ ...tree, calls: topCalls(tree) })
}

export function topCalls({ own, calls }: CallTree): readonly PlannedCall[] {
  return own === undefined ? calls : [own, ...calls]
}

/** Whether a call goes to a service that is waiting for it. Such a tree can never commit. */
export function hasCycle(tree: CallTree): boolean {
  const closes = ({ to, calls }: PlannedCall, waiting: readonly string[]): boolean =>
    waiting.includes(to) || calls.some((call) => closes(call, [...waiting, to]))
  return topCalls(tree).some((call) => closes(call, []))
}

/** Whether concurrent calls may wait for each other, as B → C beside C → B does. The timing decides whether they do. */
export function mayCross(tree: CallTree): boolean {
  const calls = callsOf(tree)
  const isConcurrent = [tree, ...calls].some(
    (one) => (one.isParallel && one.calls.length > 1) || one.calls.some(({ isAwaited }) => !isAwaited),
  )
  const leadsBack = (path: readonly string[]): boolean =>
    [...new Set(calls.filter(({ to }) => to === path.at(-1)).flatMap((call) => call.calls.map(({ to }) => to)))].some(
      (next) => path.includes(next) || leadsBack([...path, next]),
    )
  return isConcurrent && calls.some(({ to }) => leadsBack([to]))
}
