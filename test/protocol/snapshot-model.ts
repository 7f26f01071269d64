// A model of one snapshot over two databases. Unlike the other scenarios it runs none of the product's code, because
// most of its rules are about the order of steps in different processes. Time does not pass, so each timeout may occur
// at any moment. A request may be served late, twice or never.

/** The rules of docs/internals/snapshots.md, each of which the model can leave out. */
export type SnapshotRule =
  | 'the barrier holds decisions, not deliveries'
  | 'lift confirms only a barrier that still stands'
  | 'lift names its barrier by a token'
  | 'lift is confirmed after a leadership check'
  | 'no listed branch has a commit record'
  | 'no listed branch is unaccounted'
  | 'branches are listed before the pin'
  | 'rows of other groups are refused'
  | 'one-phase commits wait at the gate'
  | 'a gate that has timed out spoils the attempt'
  | 'all gates close before any pin'
  | 'no gate reopens before all pins'
  | 'hold waits for earlier commits'

/** A local commit. `plain` is a write outside Verdict. */
type LocalWrite = 'one-phase' | 'plain'

/** What may happen beside the snapshot. */
export interface SnapshotScenario {
  /** The group of a transaction that writes at both databases. */
  readonly transfer?: 'this group' | 'another group'
  readonly fault?: 'election' | 'resolve' | 'restore'
  /** A write at A, and a write at B that depends on it. */
  readonly writes?: Pair<LocalWrite>
}

/** One value for each database, or for each replica. */
type Pair<T> = readonly [T, T]
type Side = 0 | 1
const sides: Pair<Side> = [0, 1]
const databases = ['A', 'B'] as const

/** A late copy of `hold` needs a second barrier. */
const maxBarriers = 2

interface View {
  readonly hasTransfer: boolean
  readonly hasWrite: boolean
}

interface State {
  readonly branches: Pair<'open' | 'prepared' | 'committed'>
  readonly record: 'none' | 'proposed' | 'committed' | 'unaccounted'
  readonly acknowledged: Pair<boolean>
  readonly written: Pair<boolean>
  readonly leader: Side
  /** Whether the first leader had the record when it was deposed. */
  readonly deposedHasRecord: boolean
  /** The token of the barrier at each replica, or 0. */
  readonly barriers: Pair<number>
  /** For each barrier so far, whether `held` was sent with its token. */
  readonly isOffered: readonly boolean[]
  /** What was committed when the snapshot was requested; null before that. */
  readonly required: Pair<View> | null
  /** The token that the client has received, or 0. */
  readonly token: number
  readonly gates: Pair<'open' | 'closed' | 'timed out' | 'reopened'>
  /** Whether the transfer is in the list of prepared branches; null before it is read. */
  readonly listed: Pair<boolean | null>
  readonly views: Pair<View | null>
  readonly isConfirmed: boolean
}

const initial: State = {
  branches: ['open', 'open'],
  record: 'none',
  acknowledged: [false, false],
  written: [false, false],
  leader: 0,
  deposedHasRecord: false,
  barriers: [0, 0],
  isOffered: [],
  required: null,
  token: 0,
  gates: ['open', 'open'],
  listed: [null, null],
  views: [null, null],
  isConfirmed: false,
}

type Step = readonly [label: string, change: Partial<State>]
type Follows = (rule: SnapshotRule) => boolean

export interface SnapshotSearch {
  readonly states: number
  /** The number of states in which the client has accepted a snapshot. */
  readonly accepted: number
  /** The first anomaly, with the shortest way there. */
  readonly counterexample: { readonly what: string; readonly trace: readonly string[] } | undefined
}

/** Visits every reachable state, nearest first, with all rules except `without`. */
export function searchSnapshots(scenario: SnapshotScenario, without?: SnapshotRule): SnapshotSearch {
  interface Visit {
    readonly state: State
    readonly from?: readonly [Visit, label: string]
  }
  const traceOf = ({ from }: Visit): string[] => (from === undefined ? [] : [...traceOf(from[0]), from[1]])
  const follows: Follows = (rule) => rule !== without
  const visits = new Map<string, Visit>([[keyAfter('', initial), { state: initial }]])
  let accepted = 0
  for (const [before, visit] of visits) {
    const { state } = visit
    if (isAccepted(state, scenario, follows)) {
      accepted += 1
      const what = anomalyOf(state)
      if (what !== undefined) return { states: visits.size, accepted, counterexample: { what, trace: traceOf(visit) } }
      continue
    }
    // The attempt fails at `reopen` at the latest, so nothing that follows matters.
    if (state.gates.includes('timed out') && follows('a gate that has timed out spoils the attempt')) continue
    for (const stepsOf of [writerSteps, faultSteps, replicaSteps, clientSteps]) {
      for (const [label, change] of stepsOf(state, scenario, follows)) {
        const key = keyAfter(before, change)
        if (!visits.has(key)) visits.set(key, { state: { ...state, ...change }, from: [visit, label] })
      }
    }
  }
  return { states: visits.size, accepted, counterexample: undefined }
}

function* writerSteps(state: State, { transfer, writes }: SnapshotScenario, follows: Follows): Iterable<Step> {
  const { branches, record, acknowledged, written, gates } = state
  const haveVoted = !branches.includes('open')
  const isDecided = transfer === 'another group' ? haveVoted : record === 'committed'
  // A barrier that held only deliveries would not stop an inquiry, so without the rule it stops nothing.
  const isHeld = state.barriers[state.leader] !== 0 && follows('the barrier holds decisions, not deliveries')
  if (transfer === 'this group' && record === 'none' && haveVoted && !isHeld)
    yield ['the leader proposes the commit', { record: 'proposed' }]
  if (record === 'proposed') yield ['the commit is recorded', { record: 'committed' }]
  for (const side of sides) {
    const name = databases[side]
    if (transfer !== undefined && branches[side] === 'open')
      yield [`${name} prepares the transfer`, { branches: set(branches, side, 'prepared') }]
    if (branches[side] === 'prepared' && isDecided)
      yield [`${name} commits the transfer`, { branches: set(branches, side, 'committed') }]
    if (transfer === 'this group' && branches[side] === 'committed' && !acknowledged[side])
      yield [`${name} acknowledges`, { acknowledged: set(acknowledged, side, true) }]
    if (writes === undefined || written[side] || (side === 1 && !written[0])) continue
    if (writes[side] === 'plain' || gates[side] !== 'closed' || !follows('one-phase commits wait at the gate'))
      yield [`${name} commits a ${writes[side]} write`, { written: set(written, side, true) }]
  }
}

function* faultSteps(state: State, { fault }: SnapshotScenario): Iterable<Step> {
  const { record, acknowledged, gates, barriers } = state
  const isRecorded = record === 'committed'
  if (fault === 'election' && state.leader === 0) yield ['n2 is elected', { leader: 1, deposedHasRecord: isRecorded }]
  if (fault === 'restore' && isRecorded && state.required === null)
    yield ['the group is restored without the record', { record: 'unaccounted' }]
  for (const side of sides) {
    const name = databases[side]
    if (fault === 'resolve' && isRecorded && !acknowledged[side])
      yield [`an operator resolves the branch at ${name}`, { acknowledged: set(acknowledged, side, true) }]
    if (gates[side] === 'closed') yield [`the gate of ${name} times out`, { gates: set(gates, side, 'timed out') }]
    if (barriers[side] !== 0) yield [`the barrier of n${side + 1} times out`, { barriers: set(barriers, side, 0) }]
  }
}

/** The steps of each replica that considers itself leader. */
function* replicaSteps(state: State, _: SnapshotScenario, follows: Follows): Iterable<Step> {
  const { barriers, isOffered, leader } = state
  if (state.required === null) return
  for (const replica of sides.slice(0, leader + 1)) {
    const [name, token] = [`n${replica + 1}`, barriers[replica]]
    const record = replica === leader ? state.record : state.deposedHasRecord ? 'committed' : 'none'
    if (token === 0 && isOffered.length < maxBarriers) {
      const raised = set(barriers, replica, isOffered.length + 1)
      yield [`${name} raises a barrier`, { barriers: raised, isOffered: [...isOffered, false] }]
    }
    const isDraining = record === 'proposed' || (record === 'committed' && state.acknowledged.includes(false))
    if (isOffered[token - 1] === false && !(isDraining && follows('hold waits for earlier commits')))
      yield [`${name} replies held`, { isOffered: isOffered.with(token - 1, true) }]
    const isLeading = replica === leader || !follows('lift is confirmed after a leadership check')
    if (!state.isConfirmed && isLeading && confirmsLift(state, token, record, follows))
      yield [`${name} confirms the lift`, { barriers: set(barriers, replica, 0), isConfirmed: true }]
  }
}

/** Whether the client has sent `lift`, and a leader with this barrier and this record confirms it. */
function confirmsLift(state: State, token: number, record: State['record'], follows: Follows): boolean {
  if (state.views.includes(null) || state.listed.includes(null)) return false
  const stands = follows('lift names its barrier by a token') ? token === state.token : token !== 0
  if (!stands && follows('lift confirms only a barrier that still stands')) return false
  if (!state.listed.includes(true)) return true
  if (record === 'committed') return !follows('no listed branch has a commit record')
  return record !== 'unaccounted' || !follows('no listed branch is unaccounted')
}

/** The steps of the client, and of the participants that it calls. */
function* clientSteps(state: State, _: SnapshotScenario, follows: Follows): Iterable<Step> {
  const { gates, listed, views, branches, written } = state
  if (state.required === null) {
    const requiredAt = (side: Side): View => ({ hasTransfer: state.record === 'committed', hasWrite: written[side] })
    yield ['the snapshot is requested', { required: [requiredAt(0), requiredAt(1)] }]
  }
  if (state.token === 0) {
    for (const [at, isOffered] of state.isOffered.entries())
      if (isOffered) yield [`the client receives token ${at + 1}`, { token: at + 1 }]
    return
  }
  const isClosed = (side: Side): boolean =>
    gates[side] !== 'open' && (listed[side] !== null || !follows('branches are listed before the pin'))
  for (const side of sides) {
    const [name, gate] = [databases[side], gates[side]]
    if (gate === 'open') yield [`${name} closes its gate`, { gates: set(gates, side, 'closed') }]
    if (listed[side] === null)
      yield [`${name} lists its prepared branches`, { listed: set(listed, side, branches[side] === 'prepared') }]
    if (views[side] === null && (follows('all gates close before any pin') ? sides : [side]).every(isClosed)) {
      const view = { hasTransfer: branches[side] === 'committed', hasWrite: written[side] }
      yield [`${name} pins its snapshot`, { views: set(views, side, view) }]
    }
    const isPinned = follows('no gate reopens before all pins') ? !views.includes(null) : views[side] !== null
    if (isPinned && (gate === 'closed' || gate === 'timed out'))
      yield [`${name} reopens its gate`, { gates: set(gates, side, 'reopened') }]
  }
}

function isAccepted(
  { isConfirmed, gates, listed, views }: State,
  { transfer }: SnapshotScenario,
  follows: Follows,
): boolean {
  if (!isConfirmed || gates.some((gate) => gate !== 'reopened')) return false
  if (transfer !== 'another group') return true
  const hasRow = views.some((view) => view?.hasTransfer)
  return !listed.includes(true) && !(hasRow && follows('rows of other groups are refused'))
}

function anomalyOf({ views: [a, b], required }: State): string | undefined {
  if (a === null || b === null || required === null)
    throw new Error('Broken invariant: a snapshot is accepted too early.')
  if (a.hasTransfer !== b.hasTransfer) return 'half of a transaction'
  if (b.hasWrite && !a.hasWrite) return 'an effect without its cause'
  const lacks = (view: View, { hasTransfer, hasWrite }: View): boolean =>
    (hasTransfer && !view.hasTransfer) || (hasWrite && !view.hasWrite)
  return lacks(a, required[0]) || lacks(b, required[1]) ? 'a commit before the call is missing' : undefined
}

function set<T>(pair: Pair<T>, side: Side, value: NoInfer<T>): Pair<T> {
  return side === 0 ? [value, pair[1]] : [pair[0], value]
}

const properties = Object.keys(initial)
const characters = new Map<string, string>()

/** Returns the key of a state after a change. A key has one character for the value of each property. */
function keyAfter(before: string, change: Partial<State>): string {
  let key = before
  for (const name in change) {
    const text = JSON.stringify(change[name as keyof State])
    if (!characters.has(text)) characters.set(text, String.fromCharCode(characters.size))
    const at = properties.indexOf(name)
    key = `${key.slice(0, at)}${characters.get(text)}${key.slice(at + 1)}`
  }
  return key
}
