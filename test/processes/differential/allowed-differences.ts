import { contains, everyStep, type Kind, type Program, type Step, type Traits } from './programs.ts'

/** A step with its surroundings. */
interface Site {
  readonly step: Step
  /** The steps that contain it, from the outermost. */
  readonly around: readonly Step[]
  readonly strand: number
  /** Whether the code last waited for something other than the branch. Verdict then cannot determine which client the code belongs to. */
  readonly followsWait: boolean
}

type Construct = (site: Site, program: Program, traits: Traits) => boolean

const transactions: readonly Kind[] = ['transaction', 'manual', 'own']
const waits: readonly Kind[] = ['pause', 'call', 'deposit', 'audit']
const plainReads: readonly Kind[] = ['read', 'peek', 'balance', 'book'] // the function of `book` is called by a SELECT
const writes: readonly Kind[] = [
  ...(['lock', 'add', 'invoice', 'note', 'receipt', 'duplicate'] as const),
  ...(['book', 'procedure', 'declined', 'callback'] as const),
]

/**
 * The only constructs for which Verdict may refuse a program or warn about it. Without this list, refusing everything would pass the test.
 * Keep each entry as narrow as the manual's description of it.
 */
const constructs: Readonly<Record<string, Construct>> = {
  'a write or a transaction through the pool inside a transaction': ({ step, around }) =>
    usesPool(step) && around.some(isTransaction) && contains(step.steps, [...writes, 'transaction']),

  'a use of the pool inside a transaction that is rolled back': ({ step, around }) =>
    usesPool(step) && around.some(rollsBack),

  'a use of the pool by code whose client has changed a setting': ({ step, around }) =>
    usesPool(step) && around.some((outer) => contains(outer.steps, ['setLocal', 'variable'])),

  'a setting on a reserved connection of postgres.js, whose release Verdict cannot see': (
    { step },
    { strands },
    traits,
  ) =>
    step.kind === 'variable' &&
    !traits.seesReleases &&
    everyStep(strands.flat()).some((other) => other !== step && other.kind === 'variable'),

  'a checkout whose hook changes a setting while another client is in use': ({ step }, { hasHooks }) =>
    usesPool(step) && hasHooks,

  'a use of the pool after a pause, by code that holds a client without a visible callback': (site, _, traits) =>
    usesPool(site.step) && site.followsWait && site.around.some((outer) => isHidden(outer, traits)),

  "the last generated id after another client's insert": ({ step, around }) =>
    usesPool(step) && around.some(({ kind }) => kind === 'invoice') && contains(step.steps, writes),

  // A client without a transaction does not keep parallel strands waiting, and PostgreSQL cannot restore what `lastval` returns.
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

  // Every write may be a lock, and so may the SELECT INTO of `variable`. A procedure may also read.
  'on MySQL, a read after a lock, if the branch already has a snapshot and has written': (
    { step, strand },
    { strands },
    { isPostgres },
  ) => {
    if (isPostgres || !isTransaction(step)) return false
    const locks: readonly Kind[] = [...writes, 'variable']
    const reads: readonly Kind[] = [...plainReads, 'procedure']
    const inner = everyStep(step.steps)
    const firstLock = inner.findIndex(({ kind }) => locks.includes(kind))
    if (firstLock === -1 || !contains(inner.slice(firstLock), reads)) return false
    const earlier = strands.flatMap((units, at) => (at === strand ? units.slice(0, units.indexOf(step)) : units))
    const lastLock = inner.findLastIndex(({ kind }) => locks.includes(kind))
    const before = [...earlier, ...inner.slice(0, lastLock)]
    return contains(before, reads) && contains(before, locks)
  },
}

/** Returns the name of a construct in the program that allows a refusal or a warning, or undefined if the program must run without either. */
export function allowedDifference(program: Program, traits: Traits): string | undefined {
  const sites = program.strands.flatMap(sitesOf)
  return Object.entries(constructs).find(([, matches]) => sites.some((site) => matches(site, program, traits)))?.[0]
}

function sitesOf(units: readonly Step[], strand: number): Site[] {
  const sites: Site[] = []
  let followsWait = false
  const visit = (step: Step, around: readonly Step[]): void => {
    sites.push({ step, around, strand, followsWait })
    if (step.kind === 'notify' || step.kind === 'spawn') return // the code continues at once
    if (step.kind !== 'client') followsWait = false // a checkout sends no statement
    for (const inner of step.steps) visit(inner, [...around, step])
    if (step.kind !== 'client') followsWait = waits.includes(step.kind)
  }
  for (const unit of units) visit(unit, [])
  return sites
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

function rollsBack({ throws, steps }: Step): boolean {
  return throws || steps.some(({ kind }) => kind === 'duplicate')
}
