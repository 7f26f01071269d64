import { createHash } from 'node:crypto'
import { everyStep, type Kind, type Program, type Step, type Traits } from './programs.ts'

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
)
const statements: readonly Kind[] = [
  ...(['lock', 'lock', 'add', 'read', 'invoice', 'invoice', 'setLocal', 'tenant'] as const),
  ...(['pause', 'notify', 'call', 'duplicate', 'book', 'procedure'] as const),
]
const inTransaction = choice(1, 3, ...statements, 'savepoint', 'savepoint', 'pool', 'spawn')
/** Steps that take no lock for which another transaction could wait. */
const withoutConflicts = choice(1, 2, 'note', 'receipt', 'pause')

const innerSteps: Partial<Record<Kind, Choice>> = {
  transaction: inTransaction,
  manual: inTransaction,
  savepoint: choice(1, 2, ...statements),
  client: choice(1, 3, 'invoice', 'invoice', 'variable', 'own', 'own', 'note', 'tenant', 'pause'),
  own: choice(1, 2, 'note', 'receipt', 'duplicate', 'notify', 'pause'),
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
]

/** These usually end in a refusal, which hides the rest of the program. So most programs leave them out. */
const rare: readonly Kind[] = ['alternate', 'declined', 'spawn']

/** Each spawned statement multiplies the serial orders that the check may have to try. */
const maxSpawns = 2

/**
 * Generates a program. The same arguments always give the same program.
 *
 * @param seed any text. It should name the server and the library, so that each pair gets other programs.
 */
export function generate(seed: string, traits: Traits): Program {
  const below = randomNumbers(seed)
  const oneIn = (count: number): boolean => below(count) === 0
  const locations = ['operation', 'local', 'callback'] as const
  const location = locations[below(traits.joinsCallback ? 3 : 2)] ?? 'local'
  const hasHooks = oneIn(3) && traits.hasHooks
  const frame = { location, hasHooks, isTwoPhase: oneIn(2), aborts: oneIn(5), returnsQuery: false }
  if (oneIn(40)) return { ...frame, aborts: oneIn(2), returnsQuery: true, strands: [] }

  const hasWriter = oneIn(5)
  const excluded = new Set<Kind>([
    ...optional.filter(() => oneIn(2)),
    ...rare.filter(() => !oneIn(4)),
    ...unsupported(traits),
    ...(hasHooks ? [] : (['tenant', 'stranger'] as const)),
    ...(hasWriter ? [] : (['balance', 'deposit'] as const)),
    ...(location === 'operation' ? (['call'] as const) : []),
  ])
  let ids = 0
  let spawns = 0

  const make = (kind: Kind, steps: readonly Step[] = []): Step => {
    ids += 1
    return { kind, id: ids, cell: oneIn(4) ? 1 : 0, throws: throwing.includes(kind) && oneIn(4), steps }
  }
  const choose = ({ least, most, kinds }: Choice, parent?: Kind): Step[] =>
    Array.from({ length: least + below(most - least + 1) }).flatMap(() => {
      const allowed = kinds.length === 1 ? kinds : kinds.filter((kind) => !excluded.has(kind))
      const kind = allowed[below(allowed.length)]
      if (kind === undefined) return []
      if (kind === 'spawn' && ++spawns === maxSpawns) excluded.add('spawn')
      const isBesideAnother = throwing.includes(kind) && (parent === 'pool' || parent === 'alternate')
      const inner = isBesideAnother ? withoutConflicts : innerSteps[kind]
      return [make(kind, inner && choose(inner, kind))]
    })

  const strands = Array.from({ length: 1 + below(3) }, (_, at) => choose({ ...units, most: at === 0 ? 3 : 2 }))
  // A stale snapshot needs three steps in the right order, which chance alone would rarely produce.
  if (hasWriter && oneIn(2))
    strands[0]?.push(make('balance'), make('deposit'), make('transaction', [make('lock', [make('balance')])]))
  // So does code that follows the callback of a savepoint, in a transaction that has no callback.
  if (traits.hasManualTransactions && oneIn(30))
    strands[0]?.push({ ...make('manual', [make('savepoint'), make('pause'), make('notify')]), throws: true })
  return { ...frame, strands }
}

function unsupported({ isPostgres, hasManualTransactions, hasClients }: Traits): Kind[] {
  return [
    ...(isPostgres ? [] : (['setLocal'] as const)),
    ...(hasManualTransactions ? [] : (['manual', 'alternate'] as const)),
    ...(hasClients ? [] : (['client'] as const)),
  ]
}

/** Returns a function that gives whole numbers below a limit, by the mixing function of MurmurHash3 over a counter. */
function randomNumbers(seed: string): (limit: number) => number {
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
  for (const flag of ['hasHooks', 'isTwoPhase', 'aborts'] as const)
    if (program[flag]) yield { ...program, [flag]: false }
  if (program.location !== 'local') yield { ...program, location: 'local' }
}

function replaceStep(steps: readonly Step[], id: number, by: readonly Step[]): Step[] {
  return steps
    .flatMap((step) => (step.id === id ? by : [{ ...step, steps: replaceStep(step.steps, id, by) }]))
    .filter((step) => step.steps.length > 0 || (step.kind !== 'pool' && step.kind !== 'spawn'))
}
