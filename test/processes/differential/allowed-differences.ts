import {
  contains,
  everyStep,
  type Kind,
  type Level,
  levels,
  levelsIn,
  type Program,
  type Step,
  type Traits,
} from './programs.ts'

/** A step with its surroundings. */
interface Site {
  readonly step: Step
  /** The steps that contain it, from the outermost. */
  readonly around: readonly Step[]
  readonly strand: number
  /** The steps that may have begun earlier: those before it in its strand, and all of other strands. */
  readonly earlier: readonly Step[]
  /**
   * Whether the code last waited for something other than the branch. Verdict then cannot determine which client the
   * code belongs to.
   */
  readonly followsWait: boolean
}

type Construct = (site: Site, program: Program, traits: Traits) => boolean

const transactions: readonly Kind[] = ['transaction', 'manual', 'own']
const waits: readonly Kind[] = ['pause', 'stall', 'call', 'deposit', 'audit']
const plainReads: readonly Kind[] = ['read', 'peek', 'balance', 'level', 'survey']
/** Steps that send no statement of their own to the branch. */
const silent: readonly Kind[] = [
  ...waits,
  'notify',
  'client',
  'destroyed',
  'caught',
  'pool',
  'spawn',
  'late',
  'alternate',
]
const writes: readonly Kind[] = [
  ...(['lock', 'add', 'invoice', 'note', 'receipt', 'duplicate'] as const),
  ...(['book', 'procedure', 'declined', 'callback', 'guard', 'withdraw'] as const),
]

/**
 * The only constructs for which Verdict may refuse a program. Without this list, refusing everything would pass the
 * test. Keep each entry as narrow as the manual's description of it.
 */
const constructs: Readonly<Record<string, Construct>> = {
  'a write or a transaction through the pool inside a transaction that has sent a statement': (site) =>
    usesPool(site.step) &&
    contains(site.step.steps, [...writes, 'transaction']) &&
    site.around.some(
      (outer) => isTransaction(outer) && (site.step.kind === 'spawn' || hasStatementBeside(outer, site)),
    ),

  'a use of the pool inside a transaction that is rolled back, unless both only read': ({ step, around }) =>
    usesPool(step) && around.some((outer) => rollsBack(outer) && !everyStep(outer.steps).every(onlyReads)),

  'a use of the pool by code whose client has changed a setting': ({ step, around }) =>
    usesPool(step) && around.some((outer) => contains(outer.steps, ['setLocal', 'variable'])),

  'a use of the pool by code whose client has changed the defaults of its session, and has restored them': (site) =>
    usesPool(site.step) &&
    site.around.some(({ steps }) => steps.some((other) => other.kind === 'defaults' && site.earlier.includes(other))),

  'a setting on a reserved connection of postgres.js, whose release Verdict cannot see': (
    { step },
    { strands },
    traits,
  ) =>
    step.kind === 'variable' &&
    !traits.seesReleases &&
    everyStep(strands.flat()).some((other) => other !== step && other.kind === 'variable'),

  'a read-only session on a reserved connection of postgres.js, beside parallel code': (
    { step },
    { strands },
    traits,
  ) => step.kind === 'defaults' && step.readOnly === true && !traits.seesReleases && strands.length > 1,

  'on PostgreSQL, a setting of the session, while a parallel client that has called a function pauses': (
    { step, strand },
    { strands },
    { isPostgres },
  ) =>
    isPostgres &&
    (step.kind === 'variable' || step.kind === 'defaults') &&
    everyStep(strands.toSpliced(strand, 1).flat()).some(
      ({ kind, steps }) => kind === 'client' && steps.some(callsFunction) && contains(steps, ['pause']),
    ),

  'a setting of the session, while clients may overlap': ({ step }, { strands, hasHooks }) =>
    (['variable', 'set', 'defaults'].includes(step.kind) || (hasHooks && step.kind === 'stranger')) &&
    (strands.length > 1 || contains(strands.flat(), ['pool', 'spawn'])),

  'a checkout whose hook changes a setting while another client is in use': ({ step }, { hasHooks }) =>
    usesPool(step) && hasHooks,

  'a use of the pool after a pause, by code that holds a client without a visible callback': (site, _, traits) =>
    usesPoolUnseen(site, traits),

  "the last generated id after another client's insert": ({ step, around }) =>
    usesPool(step) && around.some(({ kind }) => kind === 'invoice') && contains(step.steps, writes),

  // A client without a transaction does not keep parallel strands waiting, and PostgreSQL cannot restore what `lastval`
  // returns.
  'on PostgreSQL, the last generated id outside of a transaction, while a parallel strand writes': (
    { step, around, strand },
    { strands },
    { isPostgres },
  ) =>
    isPostgres &&
    step.kind === 'invoice' &&
    !around.some(isTransaction) &&
    contains(strands.toSpliced(strand, 1).flat(), writes),

  'two transactions that are used alternately': ({ step }) => step.kind === 'alternate' && step.steps.length > 1,

  'a call to another service in a transaction or savepoint that is rolled back': ({ step, around }) =>
    step.kind === 'call' && around.some(rollsBack),

  // Code of a parallel strand counts too, because after a pause it looks the same as code of the transaction.
  'an afterCommit or a call after a pause, while a transaction without a visible callback is rolled back': (
    { step, around, strand, followsWait },
    { strands },
    traits,
  ) => {
    if ((step.kind !== 'notify' && step.kind !== 'call') || !followsWait) return false
    if (around.some((outer) => isHidden(outer, traits)) && around.some(rollsBack)) return true
    const parallel = everyStep(strands.toSpliced(strand, 1).flat())
    return parallel.some(
      (other) => isTransaction(other) && isHidden(other, traits) && everyStep([other]).some(rollsBack),
    )
  },

  "a procedure's ROLLBACK": ({ step }) => step.kind === 'declined',

  // A parallel transaction waits as long as the budget lasts. The statement of a checkout hook does not.
  'a wait of more than half the lock timeout in a transaction, while a single statement or a hook waits': (
    { step, strand },
    program,
  ) =>
    step.kind === 'stall' &&
    sitesIn(program).some((other) => other.strand !== strand && (program.hasHooks || isSingleStatement(other))),

  'an advisory lock of the session in a branch above READ COMMITTED': ({ step }, program) =>
    step.kind === 'advisory' && levelsIn(program).some((level) => level !== 'read committed'),

  'two isolation levels in one branch': (site, program) => {
    const level = askedLevel(site, program)
    const others = [program.branchLevel, ...sitesIn(program).map((other) => askedLevel(other, program))]
    return level !== undefined && others.some((other) => other !== undefined && other !== level)
  },

  "an isolation level other than the pool's, after a statement": (site, program) =>
    site.step.level !== undefined &&
    site.step.level !== (program.branchLevel ?? program.setup.poolLevel) &&
    (program.hasHooks || site.earlier.some(isStatement)),

  'a single statement, in a branch whose level is below that of its session': (
    { step, around },
    program,
    { isPostgres },
  ) => {
    const sessionLevel = around.find(({ kind }) => kind === 'defaults')?.level ?? program.setup.poolLevel
    const asked = levelsIn(program).slice(isPostgres ? 1 : 0) // on MySQL, only a transaction raises the pool's level
    const isGuest = isPostgres && isStatement(step) && around.some(({ kind }) => kind === 'pool')
    return (isGuest || isSingleStatement({ step, around })) && asked.some((level) => isBelow(level, sessionLevel))
  },

  'on PostgreSQL, a single statement that may write or call a function, in a branch above the level of its session': (
    site,
    program,
    { isPostgres },
  ) => {
    // Code that sets the level of its session, and later resets it, overrides the level that the operation has chosen.
    const isReset = site.earlier.some(({ kind, level }) => kind === 'defaults' && level !== undefined)
    const chosenLevel = isReset ? undefined : program.branchLevel
    const sessionLevel =
      site.around.find(({ kind }) => kind === 'defaults')?.level ?? chosenLevel ?? program.setup.poolLevel
    const isPlain = plainReads.includes(site.step.kind)
    const isHook = program.hasHooks && isReset
    return (
      isPostgres &&
      (isHook || (isSingleStatement(site) && !isPlain)) &&
      levelsIn(program).some((level) => isBelow(sessionLevel, level))
    )
  },

  'on MySQL, a single statement that may lock, in code that asks for both READ COMMITTED and REPEATABLE READ': (
    site,
    program,
    { isPostgres },
  ) =>
    !isPostgres &&
    isSingleStatement(site) &&
    (!plainReads.includes(site.step.kind) || callsRoutine(site.step)) &&
    levelsIn(program).includes('read committed') &&
    levelsIn(program).includes('repeatable read'),

  'on MySQL, a statement other than a plain read in a read-only transaction or session': (site, _, { isPostgres }) =>
    !isPostgres && isReadOnly(site) && writes.includes(site.step.kind),

  'on PostgreSQL without statementSavepoints, a caught failure outside of a transaction': (
    site,
    { setup },
    { isPostgres },
  ) =>
    isPostgres &&
    !setup.statementSavepoints &&
    site.around.at(-1)?.kind === 'caught' &&
    (site.step.kind === 'duplicate' || isReadOnly(site)),

  'a statement after a client was destroyed that had changed its session, by itself or by a hook': (
    { step, earlier },
    { hasHooks },
  ) =>
    (isStatement(step) || isTransaction(step)) &&
    earlier.some(
      (other) =>
        other.kind === 'destroyed' && !other.steps.includes(step) && (hasHooks || contains(other.steps, ['set'])),
    ),

  'a cursor of postgres.js': ({ step }, _, { seesReleases }) => step.variant === 'library' && !seesReleases,

  'a local setting whose name is computed in SQL': ({ step }) => step.variant === 'computed',

  'GET_LOCK in a procedure': ({ step }) => step.kind === 'withdraw' && step.variant === 'procedure',

  // The branch accepts queries for one more turn of the event loop. Verdict does not wait for an open transaction,
  // because it may lack its COMMIT, and its rollback would reach no caller.
  'a transaction that begins just as the callback returns, and pauses': ({ step }, { location }) =>
    location === 'callback' &&
    step.kind === 'late' &&
    (step.variant === 'afterCode' || step.variant === 'afterCallback') &&
    contains(step.steps, ['pause']),

  'on MySQL at REPEATABLE READ, a read after anything but a plain read in a transaction, if the branch has a view and has written':
    needsLockedRead,
}

/** Returns the name of a construct in the program that allows a refusal, or undefined if it has none. */
export function allowedDifference(program: Program, traits: Traits): string | undefined {
  const sites = sitesIn(program)
  return Object.entries(constructs).find(([, matches]) => sites.some((site) => matches(site, program, traits)))?.[0]
}

/**
 * Whether the program may wait for its own branch. It must then end with a clean abort when its budget is spent.
 * There are two such cases:
 *
 * - A transaction begins another one through the pool, which Verdict takes for parallel code that must wait its turn.
 * - A write in `outside` waits for the lock that Verdict has added to a read.
 */
export function mayWaitForItself(program: Program, traits: Traits): boolean {
  const hasDeposit = contains(program.strands.flat(), ['deposit'])
  return sitesIn(program).some(
    (site) =>
      (usesPoolUnseen(site, traits) && contains(site.step.steps, ['transaction'])) ||
      ((site.step.kind === 'level' || (site.step.kind === 'balance' && hasDeposit)) &&
        needsLockedRead(site, program, traits)),
  )
}

/** Whether MySQL's read view may be too old for this read, so that Verdict must add a lock to it or refuse it. */
function needsLockedRead({ step, around, earlier }: Site, program: Program, { isPostgres }: Traits): boolean {
  const transaction = around.find(isTransaction)
  if (isPostgres || transaction === undefined || !levelsIn(program).includes('repeatable read')) return false
  // A routine may lock and then read, and `debitFirst` does.
  const before = [...earlier, ...(callsRoutine(step) || step.variant === 'debitFirst' ? [step] : [])]
  const inside = everyStep(transaction.steps).filter((other) => before.includes(other))
  return (
    readsView(step) &&
    inside.some((other) => isStatement(other) && !plainReads.includes(other.kind)) &&
    earlier.some(readsView) &&
    before.some(({ kind }) => writes.includes(kind) || kind === 'variable')
  )
}

/** Whether a transaction sends a statement before the step of this site, or has a mode that the step would get. */
function hasStatementBeside({ steps, level, readOnly }: Step, { earlier }: Site): boolean {
  const isOwnWork = (step: Step): boolean => earlier.includes(step) && !silent.includes(step.kind)
  return level !== undefined || readOnly === true || everyStep(steps).some(isOwnWork)
}

function onlyReads(step: Step): boolean {
  return step.kind === 'pool' || step.kind === 'pause' || (plainReads.includes(step.kind) && !callsRoutine(step))
}

function usesPoolUnseen({ step, around, followsWait }: Site, traits: Traits): boolean {
  return usesPool(step) && followsWait && around.some((outer) => isHidden(outer, traits))
}

function sitesIn({ strands }: Program): Site[] {
  return strands.flatMap((units, strand) => sitesOf(units, strand, everyStep(strands.toSpliced(strand, 1).flat())))
}

function sitesOf(units: readonly Step[], strand: number, parallel: readonly Step[]): Site[] {
  const sites: Site[] = []
  let followsWait = false
  const visit = (step: Step, around: readonly Step[]): void => {
    sites.push({ step, around, strand, followsWait, earlier: [...parallel, ...sites.map((site) => site.step)] })
    if (step.kind === 'notify' || step.kind === 'spawn' || step.kind === 'late') return // the code continues at once
    if (step.kind !== 'client') followsWait = false // a checkout sends no statement
    for (const inner of step.steps) visit(inner, [...around, step])
    // pg-cursor delivers its rows by setImmediate.
    if (step.kind !== 'client') followsWait = waits.includes(step.kind) || step.variant === 'library'
  }
  for (const unit of units) visit(unit, [])
  return sites
}

/**
 * The isolation level that an inner transaction or a session asks for, explicitly or by default. Undefined for other
 * steps.
 */
function askedLevel({ step, around }: Site, { setup }: Program): Level | undefined {
  if (!isTransaction(step)) return step.level
  return step.level ?? around.find(({ kind }) => kind === 'defaults')?.level ?? setup.poolLevel
}

/** Whether the step sends a statement that may use the data. */
function isStatement(step: Step): boolean {
  return !silent.includes(step.kind) && !isTransaction(step) && step.kind !== 'defaults' && step.kind !== 'savepoint'
}

function isSingleStatement({ step, around }: Pick<Site, 'step' | 'around'>): boolean {
  return isStatement(step) && !around.some(isTransaction)
}

function isBelow(level: Level, other: Level): boolean {
  return levels.indexOf(level) < levels.indexOf(other)
}

function callsRoutine({ kind, variant }: Step): boolean {
  return kind === 'book' || kind === 'procedure' || kind === 'declined' || variant === 'function'
}

/** Whether a step of a client calls a function on PostgreSQL. An invoice calls `lastval`. */
function callsFunction(step: Step): boolean {
  return step.kind === 'invoice' || callsRoutine(step)
}

function readsView(step: Step): boolean {
  return plainReads.includes(step.kind) || step.kind === 'withdraw' || callsRoutine(step)
}

function isReadOnly({ around }: Site): boolean {
  return around.some(({ readOnly }) => readOnly)
}

function usesPool({ kind }: Step): boolean {
  return kind === 'pool' || kind === 'spawn'
}

function isTransaction({ kind }: Step): boolean {
  return transactions.includes(kind)
}

/** Whether the step holds a client, and Verdict cannot see from the asynchronous context which code belongs to it. */
function isHidden({ kind }: Step, { showsCallbacks }: Traits): boolean {
  return kind === 'manual' || kind === 'client' || kind === 'own' || (kind === 'transaction' && !showsCallbacks)
}

function rollsBack({ throws, readOnly, steps }: Step): boolean {
  return throws || (readOnly === true && contains(steps, writes)) || steps.some(({ kind }) => kind === 'duplicate')
}
