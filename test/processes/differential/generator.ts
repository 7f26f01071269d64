import { createHash } from 'node:crypto'
import {
  type Characteristics,
  contains,
  everyStep,
  type Kind,
  type Layer,
  type Level,
  levels,
  locations,
  type Program,
  type Setup,
  type Step,
  type Traits,
  type Variant,
  variants,
} from './programs.ts'

/** The steps that may occur in one position, and how many. A kind that is listed twice is twice as likely. */
interface Choice {
  readonly least: number
  readonly most: number
  readonly kinds: readonly Kind[]
}

const choice = (least: number, most: number, ...kinds: readonly Kind[]): Choice => ({ least, most, kinds })

const units = choice(
  1,
  3,
  ...(['transaction', 'transaction', 'transaction', 'transaction', 'manual', 'manual', 'client', 'alternate'] as const),
  ...(['add', 'read', 'tenant', 'pause', 'notify', 'call', 'audit', 'callback'] as const),
  ...(['book', 'procedure', 'declined', 'balance', 'deposit'] as const),
  ...(['client', 'destroyed', 'late', 'settings', 'caught'] as const),
)
const statements: readonly Kind[] = [
  ...(['lock', 'lock', 'add', 'read', 'invoice', 'invoice', 'setLocal', 'tenant'] as const),
  ...(['pause', 'notify', 'call', 'duplicate', 'book', 'procedure'] as const),
  ...(['setLocal', 'settings', 'level', 'level', 'cursor', 'stall'] as const),
]
const inTransaction = choice(1, 3, ...statements, 'savepoint', 'savepoint', 'pool', 'spawn')
/** Steps that take no lock for which another transaction could wait. */
const withoutConflicts = choice(1, 2, 'note', 'receipt', 'pause')

const innerSteps: Partial<Record<Kind, Choice>> = {
  transaction: inTransaction,
  manual: inTransaction,
  savepoint: choice(1, 2, ...statements),
  client: choice(
    1,
    3,
    'invoice',
    'invoice',
    'variable',
    'own',
    'own',
    'note',
    'tenant',
    'pause',
    'defaults',
    'defaults',
    'advisory',
    'caught',
  ),
  own: choice(1, 2, 'note', 'receipt', 'duplicate', 'notify', 'pause', 'level', 'settings'),
  destroyed: choice(1, 2, 'set', 'set', 'note'),
  late: choice(1, 1, 'note', 'note', 'book', 'transaction'),
  defaults: choice(1, 2, 'own', 'own', 'caught', 'settings'),
  advisory: choice(1, 2, 'note', 'book', 'own', 'pause'),
  caught: choice(1, 1, 'note', 'duplicate'),
  alternate: choice(2, 2, 'manual'),
  lock: choice(0, 2, 'pause', 'pool', 'spawn', 'tenant', 'balance'),
  invoice: choice(0, 2, 'pause', 'pause', 'pool', 'tenant'),
  variable: choice(0, 1, 'pause'),
  setLocal: choice(0, 1, 'pause', 'pool'),
  // What a transaction awaits on the pool must not need its locks, or the program would never end on a pool either.
  pool: choice(1, 1, 'note', 'receipt', 'peek', 'peek', 'tenant', 'stranger', 'transaction'),
  spawn: choice(1, 1, 'add'),
}

const throwing: readonly Kind[] = ['transaction', 'manual', 'savepoint', 'own']

/** Each program leaves out about half of these kinds, so that the remaining kinds often occur together. */
const optional: readonly Kind[] = [
  ...(['lock', 'add', 'read', 'invoice', 'setLocal', 'variable', 'tenant', 'pause', 'notify', 'duplicate'] as const),
  ...(['savepoint', 'manual', 'client', 'pool', 'call', 'audit', 'callback', 'book', 'procedure'] as const),
  ...(['advisory', 'cursor', 'late', 'caught'] as const),
]

/** These usually end in a refusal, which hides the rest of the program. So most programs leave them out. */
const rare: readonly Kind[] = ['alternate', 'declined', 'spawn', 'destroyed']

/** Each spawned statement multiplies the serial orders that the check may have to try. */
const maxSpawns = 2

/** The steps before a withdrawal. They take no lock for which the other racer could wait. */
const beforeWithdrawal = choice(0, 3, 'survey', 'survey', 'note', 'book', 'transaction')
const inEarlierTransaction = choice(1, 2, 'survey', 'survey', 'note', 'setLocal')

const setupAt = (poolLevel: Level, statementSavepoints = false): Setup => ({
  poolLevel,
  statementSavepoints,
  layers: [],
})
const postgresSetups: readonly Setup[] = [
  ...[setupAt('read committed'), setupAt('read committed', true), setupAt('repeatable read')],
  ...[setupAt('read committed'), setupAt('read committed', true), setupAt('serializable')],
]
const mysqlSetups: readonly Setup[] = [setupAt('read committed'), setupAt('repeatable read')]

/** This many consecutive seeds have the same set-up, so that a short campaign starts only one service. */
const seedsPerSetup = 20

/** @param pair names the server and the library, so that the pairs begin with different set-ups */
export function setupOf(pair: string, seed: number, isPostgres: boolean): Setup {
  const setups = isPostgres ? postgresSetups : mysqlSetups
  const at = randomNumbers(pair)(setups.length) + Math.floor((seed - 1) / seedsPerSetup)
  return setups[at % setups.length] as Setup
}

/** This many consecutive seeds have the same layers. It divides `seedsPerSetup`. */
export const seedsPerLayers = 5

/**
 * Chooses one or more layers, in a random order. It has its own random numbers, so a seed gives the same steps with and
 * without layers.
 */
export function layersOf(pair: string, seed: number, possible: readonly Layer[]): Layer[] {
  const below = randomNumbers(`${pair} layers ${Math.floor((seed - 1) / seedsPerLayers)}`)
  const left = [...possible]
  return Array.from({ length: 1 + below(left.length) }).flatMap(() => left.splice(below(left.length), 1))
}

/**
 * Generates a program. The same arguments always give the same program.
 *
 * @param seed any text. It should name the server and the library, so that each pair gets other programs.
 */
export function generate(seed: string, traits: Traits, setup: Setup): Program {
  const below = randomNumbers(seed)
  const oneIn = (count: number): boolean => below(count) === 0
  const pick = <T>(options: readonly T[]): T => options[below(options.length)] as T
  const location = pick(locations.slice(0, traits.joinsCallback ? 3 : 2))
  const hasHooks = oneIn(3) && traits.hasHooks
  const frame = { setup, location, hasHooks, isTwoPhase: oneIn(2), aborts: oneIn(5), returnsQuery: false }
  if (oneIn(40)) return { ...frame, aborts: oneIn(2), returnsQuery: true, strands: [] }

  const hasWriter = oneIn(5)
  const isRace = !hasWriter && oneIn(4)
  // At SERIALIZABLE on MySQL, the concurrent writer would wait for the branch.
  const possibleLevels = hasWriter && !traits.isPostgres ? levels.slice(0, 2) : levels
  /** Most programs that ask for a level always ask for the same one, because two levels usually end in a refusal. */
  const usualLevel = oneIn(3) ? pick(possibleLevels) : undefined
  const hasReadOnly = oneIn(4)
  const branchLevel = traits.isPostgres && location !== 'callback' && oneIn(4) ? usualLevel : undefined
  const excluded = new Set<Kind>([
    ...(isRace ? [] : optional.filter(() => oneIn(2))),
    ...rare.filter(() => !oneIn(4)),
    ...unsupported(traits),
    ...(oneIn(40) ? [] : (['stall'] as const)), // each one takes a third of a second
    ...(usualLevel || hasReadOnly ? [] : (['defaults'] as const)),
    ...(hasHooks ? [] : (['tenant', 'stranger'] as const)),
    ...(hasWriter ? [] : (['balance', 'deposit'] as const)),
    ...(location === 'operation' ? (['call'] as const) : []),
  ])
  let ids = 0
  let spawns = 0

  const make = (kind: Kind, steps: readonly Step[] = [], fixed: Partial<Step> = {}): Step => {
    ids += 1
    const variant = pick(variantsOf(kind, traits))
    return {
      kind,
      variant,
      id: ids,
      cell: oneIn(4) ? 1 : 0,
      throws: throwing.includes(kind) && oneIn(4),
      steps,
      ...fixed,
    }
  }
  const ask = (kind: Kind): Characteristics => {
    const level = usualLevel && (oneIn(6) ? pick([undefined, ...possibleLevels]) : usualLevel)
    if (kind === 'defaults') return level && !(hasReadOnly && oneIn(2)) ? { level } : { readOnly: true }
    if (kind !== 'transaction' && kind !== 'manual' && kind !== 'own') return {}
    return { level, readOnly: hasReadOnly && traits.hasReadOnlyTransactions && oneIn(2) }
  }
  const choose = ({ least, most, kinds }: Choice, parent?: Kind): Step[] =>
    Array.from({ length: least + below(most - least + 1) }).flatMap(() => {
      const allowed = kinds.length === 1 ? kinds : kinds.filter((kind) => !excluded.has(kind))
      const kind = allowed[below(allowed.length)]
      if (kind === undefined) return []
      if (kind === 'spawn' && ++spawns === maxSpawns) excluded.add('spawn')
      const isBesideAnother =
        throwing.includes(kind) && (parent === 'pool' || parent === 'alternate' || parent === 'late')
      const inner = isBesideAnother
        ? withoutConflicts
        : isRace && kind === 'transaction'
          ? inEarlierTransaction
          : innerSteps[kind]
      const steps = inner ? choose(inner, kind) : []
      const asked = isBesideAnother || (parent === 'defaults' && !oneIn(4)) ? {} : ask(kind)
      // A racer does not catch errors, so its writes must not fail.
      return [make(kind, steps, isRace && contains(steps, ['note']) ? { level: asked.level } : asked)]
    })

  /** The ways to guard a withdrawal that are right on a pool. */
  const guardedWithdrawal = (): Step => {
    const inTransaction = (level: Level | undefined, ...steps: Step[]): Step =>
      make(traits.hasManualTransactions && oneIn(3) ? 'manual' : 'transaction', steps, { level, throws: false })
    const locked = (): Step => {
      const guard = make('guard')
      // On PostgreSQL above READ COMMITTED, the view is older than the lock. Only a write to the locked row then
      // reveals a conflict.
      const needsFreshView = traits.isPostgres && guard.variant !== 'update' && guard.variant !== 'upsert'
      const isFresh = (usualLevel ?? setup.poolLevel) === 'read committed'
      return inTransaction(needsFreshView && !isFresh ? 'read committed' : usualLevel, guard, make('withdraw'))
    }
    const serializable = (): Step => inTransaction('serializable', make('withdraw'))
    const bySession = (): Step =>
      make('client', [
        make('defaults', [make('own', [make('withdraw')], { throws: false })], { level: 'serializable' }),
      ])
    const advisory = (): Step =>
      make('client', [
        make('advisory', [
          oneIn(3) ? make('own', [make('withdraw')], { level: 'read committed', throws: false }) : make('withdraw'),
        ]),
      ])
    const inProcedure = (): Step => make('withdraw', [], { variant: 'procedure' })
    return pick([
      ...[locked, locked, locked, locked, serializable],
      ...(traits.hasClients ? [bySession] : []),
      ...(!traits.isPostgres ? [inProcedure] : traits.hasClients ? [advisory, advisory, advisory] : []),
    ])()
  }
  if (isRace) {
    const strands = [[...choose(beforeWithdrawal), guardedWithdrawal()]]
    return { ...frame, branchLevel, hasHooks: false, aborts: false, strands }
  }

  const strands = Array.from({ length: 1 + below(3) }, (_, at) => choose({ ...units, most: at === 0 ? 3 : 2 }))
  // A stale read view needs three steps in the right order, which chance alone would rarely produce.
  if (hasWriter && oneIn(2))
    strands[0]?.push(make('balance'), make('deposit'), make('transaction', [make('lock', [make('balance')])]))
  // So does code that follows the callback of a savepoint, in a transaction that has no callback.
  if (traits.hasManualTransactions && oneIn(30))
    strands[0]?.push({ ...make('manual', [make('savepoint'), make('pause'), make('notify')]), throws: true })
  // A setting that outlives its transaction or client shows only if something reads it.
  if (contains(strands.flat(), ['setLocal', 'set']) && !oneIn(4)) strands[0]?.push(make('settings'))
  return { ...frame, branchLevel, strands }
}

function unsupported({ isPostgres, hasManualTransactions, hasClients, destroysClients }: Traits): Kind[] {
  return [
    ...(isPostgres ? [] : (['setLocal', 'advisory', 'cursor'] as const)),
    ...(hasManualTransactions ? [] : (['manual', 'alternate'] as const)),
    ...(hasClients ? [] : (['client'] as const)),
    ...(destroysClients ? [] : (['destroyed'] as const)),
  ]
}

/**
 * The variants of a kind that the pair can express. A withdrawal in a procedure brings its own guard, so it is never
 * chosen by chance.
 */
function variantsOf(kind: Kind, { isPostgres, hasCursors }: Traits): Variant[] {
  const all: readonly Variant[] = Reflect.get(variants, kind) ?? []
  const missing = ['procedure', ...(isPostgres ? [] : ['cte', 'advisory']), ...(hasCursors ? [] : ['library'])]
  return all.filter((variant) => !missing.includes(variant))
}

/** Returns a function that gives whole numbers below a limit, by the mixing function of MurmurHash3 over a counter. */
export function randomNumbers(seed: string): (limit: number) => number {
  let state = createHash('sha256').update(seed).digest().readInt32BE()
  return (limit) => {
    state = (state + 0x9e3779b9) | 0
    const mixed = Math.imul(state ^ (state >>> 16), 0x85ebca6b)
    return (Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35) >>> 8) % limit
  }
}

/** Shrinks a program until `stillFails` is false for every simpler one. */
export async function shrink(program: Program, stillFails: (simpler: Program) => Promise<boolean>): Promise<Program> {
  for (const simpler of simplerPrograms(program)) if (await stillFails(simpler)) return shrink(simpler, stillFails)
  return program
}

function* simplerPrograms(program: Program): Generator<Program> {
  const { strands } = program
  const replace = (id: number, by: readonly Step[]): Program => ({
    ...program,
    strands: strands.map((steps) => replaceStep(steps, id, by)).filter(({ length }) => length > 0),
  })
  if (strands.length > 1) for (const at of strands.keys()) yield { ...program, strands: strands.toSpliced(at, 1) }
  const steps = everyStep(strands.flat())
  for (const { id } of steps) yield replace(id, [])
  for (const step of steps) if (step.throws) yield replace(step.id, [{ ...step, throws: false }])
  for (const step of steps.filter(({ kind }) => kind !== 'defaults')) {
    if (step.level) yield replace(step.id, [{ ...step, level: undefined }])
    if (step.readOnly) yield replace(step.id, [{ ...step, readOnly: false }])
  }
  if (program.branchLevel) yield { ...program, branchLevel: undefined }
  for (const flag of ['hasHooks', 'isTwoPhase', 'aborts'] as const)
    if (program[flag]) yield { ...program, [flag]: false }
  if (program.location !== 'local') yield { ...program, location: 'local' }
  const { setup } = program
  for (const at of setup.layers.keys()) yield { ...program, setup: { ...setup, layers: setup.layers.toSpliced(at, 1) } }
}

function replaceStep(steps: readonly Step[], id: number, by: readonly Step[]): Step[] {
  return steps
    .flatMap((step) => (step.id === id ? by : [{ ...step, steps: replaceStep(step.steps, id, by) }]))
    .filter((step) => step.steps.length > 0 || (step.kind !== 'pool' && step.kind !== 'spawn'))
}
