import { SeededRandom } from '@verdict/runtime/simulated'
import {
  claimGuards,
  flatten,
  type Guard,
  hiddenGuards,
  isPostgres,
  type PlacedAction,
  type Program,
  type Race,
  rowGuards,
  type ServiceName,
  type Step,
  serviceNames,
} from './programs.ts'

/** Far longer than a call takes on a busy machine, but shorter than the time after which a waiting branch aborts. */
const slowCommitMs = { afterLock: 200, afterCall: 70 }

/** The seeds take these in turn, so that a short run has all of them. `row` mixes the guards of a row. */
export const guardKinds = [...claimGuards, 'advisory-lock', 'lease', 'row', ...rowGuards, ...hiddenGuards] as const
type GuardKind = (typeof guardKinds)[number]

export const guardKindOf = (seed: number): GuardKind => guardKinds[seed % guardKinds.length] ?? 'row'

const isHidden = (kind: GuardKind): boolean => hiddenGuards.some((guard) => guard === kind)

/** A foreign key takes a shared lock, which the other servers may release at the vote. */
export const needsPostgres = (kind: GuardKind): boolean => kind === 'advisory-lock' || kind === 'foreign-key'

const tables = [
  { read: 'sum-entries', write: 'add-entry' },
  { read: 'read-cell', write: 'write-cell' },
] as const

/** What the programs of a race agree on. */
interface Layout {
  readonly kind: GuardKind
  readonly guardService: ServiceName
  /** The slow service, whose `table` every program reads and then writes. */
  readonly dataService: ServiceName
  readonly table: (typeof tables)[number]
}

/** Generates programs that are correct on one database, because each takes the same guard before it uses any data. */
export function generateRace(seed: number): Race {
  const random = new SeededRandom(seed, 'race')
  const kind = guardKindOf(seed)
  const guardService = random.pick(needsPostgres(kind) ? serviceNames.filter(isPostgres) : serviceNames)
  const dataService = random.pick(serviceNames.filter((name) => name !== guardService))
  const layout = { kind, guardService, dataService, table: random.pick(tables) }
  const delaysMs = Object.fromEntries(serviceNames.map((name) => [name, random.pick([0, 0, 5, 40])]))
  return {
    programs: Array.from({ length: random.integer(2, 4) }, (_, index) => generateProgram(random, layout, index + 1)),
    delaysMs: { ...delaysMs, [dataService]: isHidden(kind) ? slowCommitMs.afterCall : slowCommitMs.afterLock },
  }
}

/** Keeps two programs, and delays the contested commit for a large part of the time that a branch may wait. */
export function generateSlowRace(seed: number): Race {
  const { programs, delaysMs } = generateRace(seed)
  const slowest = Math.max(...Object.values(delaysMs))
  const delays = Object.entries(delaysMs).map(([service, ms]) => [service, ms === slowest ? 1_300 : ms])
  return { programs: programs.slice(0, 2), delaysMs: Object.fromEntries(delays) }
}

function generateProgram(random: SeededRandom, layout: Layout, id: number): Program {
  const { kind, guardService, dataService, table } = layout
  const anyService = (): ServiceName => random.pick([guardService, dataService, ...serviceNames])
  const extras = (): PlacedAction[] =>
    random.chance(0.5) ? [[anyService(), random.pick(Object.values(random.pick(tables)))]] : []
  const guard = drawGuard(random, kind, id)
  const actions: PlacedAction[] = []
  while (random.chance(0.4)) actions.push([anyService(), random.pick(['open', 'unrelated-update'] as const)])
  if (guard !== undefined) actions.push([guardService, guard])
  actions.push(...extras(), [dataService, table.read], ...extras(), [dataService, table.write], ...extras())
  const hasJob = random.chance(0.25)
  if (hasJob) actions.push([dataService, 'add-entry'])
  if (kind === 'version' || kind === 'plain-read') actions.push([guardService, 'check-version'])
  // Each service has its own names for leases.
  const owner = kind === 'lease' ? guardService : anyService()
  return {
    id,
    owner,
    steps: nest(random, actions, [owner]),
    hasLease: kind === 'lease',
    hasKey: random.chance(0.3),
    throws: id > 2 && kind !== 'plain-read' && random.chance(0.3),
    ...(hasJob && { job: { service: anyService(), reads: dataService } }),
    options: {
      // By default, the holder of a lease waits until its commit is applied, which leaves no race.
      ...(random.chance(kind === 'lease' ? 0.9 : 0.5) && { wait: 'decided' }),
      ...(random.chance(0.1) && { waitForCommits: 'always' }),
    },
  }
}

function drawGuard(random: SeededRandom, kind: GuardKind, id: number): Guard | undefined {
  if (kind === 'lease') return undefined
  // Two shared locks would not exclude each other.
  if (kind === 'foreign-key') return id === 2 ? kind : 'for-update'
  return kind === 'row' ? random.pick(rowGuards) : kind
}

/**
 * Takes actions from the front of `pending`, and returns them as steps of the last service in `chain`. A called service
 * either returns before an action of another service, or calls that service itself.
 */
function nest(random: SeededRandom, pending: PlacedAction[], chain: readonly ServiceName[]): Step[] {
  const [owner, ...called] = chain
  const steps: Step[] = []
  for (let next = pending[0]; next !== undefined; next = pending[0]) {
    const [service, action] = next
    const isHere = service === chain.at(-1)
    // The only cycle that Verdict allows is a call back to the owner.
    const isCycle = !isHere && called.some((name) => name === service || name === owner)
    if (called.length > 0 && steps.length > 0 && (isCycle || random.chance(isHere ? 0.3 : 0.6))) break
    if (isHere) {
      steps.push(action)
      pending.shift()
    } else {
      const via = service === owner || random.chance(0.5) ? 'operation' : 'route'
      steps.push({ service, via, steps: nest(random, pending, [...chain, service]) })
    }
  }
  return steps
}

/**
 * Moves all statements of a race into one service. No database knows of a lease, so its holder waits until the commit
 * is applied, as it would after a plain `COMMIT`.
 */
export function onOneDatabase({ programs }: Race, service: ServiceName): Race {
  const move = (program: Program): Program => ({
    ...program,
    ...(program.hasLease && { options: {} }),
    owner: service,
    steps: flatten(program.owner, program.steps).map(([, action]) => action),
    ...(program.job && { job: { service, reads: service } }),
  })
  return { programs: programs.map(move), delaysMs: {} }
}
