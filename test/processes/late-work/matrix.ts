// Every kind of work, left running by every kind of code, at every time (rule H10). After a commit all of the work has
// happened once, and after an abort nothing stays that took part.
import { setImmediate } from 'node:timers/promises'
import { currentUnit, type UnitOfWork, watchMistakes } from '@verdict/context'
import { describeError } from '@verdict/protocol'
import type { SimulatedSession } from '@verdict/testing'
import { describe, expect, test } from 'vitest'
import { controlFollowing } from './following.ts'
import { type Kind, kinds, pause, type Scene, write } from './kinds.ts'
import { type Outcome, outcomeOf, type Place, type PlaceName, placeNames, type System } from './system.ts'

interface Time {
  /**
   * - `running`: just before the return.
   * - `next`: with the result of a statement that is running at the return.
   */
  readonly start: 'running' | 'next' | 'caller works' | 'voting' | 'ended'
  readonly failure?: 'throws' | 'is declined' | 'doubt'
}

const times: Readonly<Record<string, Time>> = {
  'is running at the return': { start: 'running' },
  'follows a running statement': { start: 'next' },
  'starts while the caller works': { start: 'caller works' },
  'starts during the vote': { start: 'voting' },
  'starts after the commit': { start: 'ended' },
  'is running when the code throws': { start: 'running', failure: 'throws' },
  'is running at the return, before an abort': { start: 'running', failure: 'is declined' },
  'starts while the caller works, before an abort': { start: 'caller works', failure: 'is declined' },
  'starts during the vote, before an abort': { start: 'voting', failure: 'is declined' },
  'starts after an abort': { start: 'ended', failure: 'is declined' },
  'starts during a vote that ends in doubt': { start: 'voting', failure: 'doubt' },
}

/** One run of the code in its place. Only a job has several. */
class Attempt {
  readonly scene: Scene
  /** The id of the write that the code awaits. It shows whether the attempt has committed. */
  readonly ownId: number
  readonly unit: UnitOfWork | undefined = currentUnit()
  readonly begun = Promise.withResolvers<void>()
  ended: Promise<void> | undefined
  hasEnded = false
  hasEndedBeforeOutcome = false
  error: string | undefined

  constructor(system: System, place: Place) {
    this.scene = { ...place, ...system, id: system.nextId(), afterwards: [] }
    this.ownId = system.nextId()
  }

  watch(work: Promise<unknown>): void {
    this.ended = work
      .catch((error: unknown) => {
        this.error = `${describeError(error)} ${Object(error).cause ?? ''}`
      })
      .then(() => {
        this.hasEnded = true
      })
  }

  /** Starts the work, and resolves when it waits for the outcome or has ended. */
  async beginBeforeOutcome(): Promise<void> {
    this.begun.resolve()
    while (!this.hasEnded && this.unit?.heldWork === 0) await setImmediate()
    this.hasEndedBeforeOutcome = this.hasEnded
  }
}

interface Cell {
  readonly place: PlaceName
  readonly kind: Kind
  readonly time: Time
  readonly outcome: Outcome
  readonly attempts: readonly Attempt[]
  /** What `rehearse` would report. */
  readonly reports: readonly string[]
}

async function runCell(system: System, name: PlaceName, kind: Kind, time: Time): Promise<Cell> {
  const place = system.places[name]
  const attempts: Attempt[] = []
  const failure = (): Time['failure'] => (attempts.length === 1 ? time.failure : undefined)
  const cancel = new AbortController()
  const beginIf = (start: Time['start']) => time.start === start && attempts.at(-1)?.beginBeforeOutcome()

  async function code(session?: SimulatedSession): Promise<void> {
    const attempt = new Attempt(system, place)
    attempts.push(attempt)
    await session?.table.add('runs', 1)
    await write({ ...attempt.scene, id: attempt.ownId })
    const work = await kind.prepare(attempt.scene)
    if (time.start === 'running') attempt.watch(work())
    else if (time.start === 'next')
      attempt.watch((place.pool?.query('select 1') ?? Promise.resolve(session?.table.get('runs'))).then(work))
    else if (time.start === 'ended') attempt.watch(Promise.resolve(attempt.unit?.ended()).then(pause).then(work))
    else attempt.watch(attempt.begun.promise.then(work))
    if (failure() === 'throws') throw new Error('The order is declined.')
  }

  async function vote(): Promise<boolean> {
    await beginIf('voting')
    if (failure() !== 'doubt') return failure() === undefined
    cancel.abort()
    if (!isJob(name)) await ending
    return true
  }

  const reports: string[] = []
  using _ = { [Symbol.dispose]: watchMistakes(({ kind, what }) => kind === 'escape' && reports.push(what)) }
  const ending = outcomeOf(
    system.run(name, { code, vote, afterCall: () => beginIf('caller works'), signal: cancel.signal }),
  )
  const outcome = await ending
  for (const attempt of attempts) {
    attempt.begun.resolve()
    await attempt.ended
    if (attempt.unit?.outcome === 'committed') await Promise.all(attempt.scene.afterwards)
  }
  return { place: name, kind, time, outcome, attempts, reports }
}

const isJob = (place: PlaceName): boolean => place.endsWith('job')
const isCalled = (place: PlaceName): boolean => /route|operation/.test(place)

/** The oracle. Returns what is wrong with a cell. */
function faultsOf(cell: Cell, count: (id: number) => number): string[] {
  const { place, kind, time, outcome, attempts } = cell
  const isRefused = kind.nature === 'kept' || (time.start === 'running' && kind.refusalBeforeReturn !== undefined)
  const commits = attempts.map(({ ownId }) => count(ownId))
  const faults = attempts.flatMap((attempt, index) =>
    isRefused
      ? faultsOfRefusal(cell, attempt, commits[index] === 1, count(attempt.scene.id))
      : faultsOfWork(cell, attempt, commits[index] === 1, count(attempt.scene.id)),
  )
  if (time.failure === 'doubt') {
    const isInDoubt = outcome === 'in doubt' || attempts[0]?.unit?.outcome === 'in-doubt'
    return isInDoubt || isRefused ? faults : [...faults, 'was not in doubt']
  }
  if (!isJob(place) && commits[0] !== Number(outcome === 'committed'))
    faults.push(`${outcome}, with ${commits[0]} writes`)
  const expected = time.failure === undefined ? [1] : isJob(place) ? [0, 1] : [0]
  if (!isRefused && String(commits) !== String(expected)) faults.push(`the attempts have committed: ${commits.join()}`)
  return faults
}

function faultsOfWork(
  { place, kind, time, reports }: Cell,
  attempt: Attempt,
  hasCommitted: boolean,
  effects: number,
): string[] {
  const { nature } = kind
  const { error, hasEndedBeforeOutcome } = attempt
  const faults: string[] = []
  // A called service learns the outcome even if the caller does not.
  const isKnownCommit = hasCommitted && (time.failure !== 'doubt' || isCalled(place))
  const runs = isKnownCommit || nature === 'independent' || nature === 'unheld'
  const isLate = time.start !== 'running' && time.start !== 'next'
  if (effects !== (runs ? 2 : 0))
    faults.push(`${effects} effects ${hasCommitted ? 'after a commit' : 'after an abort'}`)
  if (runs && error !== undefined) faults.push(`failed: ${error}`)
  if (!runs && isLate && nature !== 'callback' && error === undefined) faults.push('was not rejected')
  if (nature === 'callback' && time.start !== 'next') faults.push(...reports)
  if (nature === 'unheld' || nature === 'callback') return faults
  if (hasEndedBeforeOutcome) faults.push('did not wait for the outcome')
  if (time.failure === undefined && reports.length === 0) faults.push('was not reported')
  return faults
}

const refusalOfKept = /(had|has already) returned|was requested afterwards|has ended/

/** A refusal may abort the transaction. Only the first half of work that was running at the return can take part. */
function faultsOfRefusal({ kind, time }: Cell, { error }: Attempt, hasCommitted: boolean, effects: number): string[] {
  const faults: string[] = []
  // Kept things still work at the throw, and then share the error of the abort.
  const refusal = kind.refusalBeforeReturn ?? (time.failure === 'throws' ? undefined : refusalOfKept)
  if (refusal?.test(error ?? '') === false) faults.push(`was not refused: ${error}`)
  const mayStay = hasCommitted && kind.nature === 'kept' && (time.start === 'running' || time.start === 'next')
  if (effects > Number(mayStay)) faults.push(`${effects} effects of refused work`)
  return faults
}

function hasTime(place: PlaceName, { start, failure }: Time): boolean {
  // These take no signal with which the test could give up.
  if (failure === 'doubt') return place !== 'decorator' && place !== 'promoted job'
  return start !== 'caller works' || isCalled(place)
}

/**
 * @param step runs only every nth cell, on diagonals. Up to 3, any two of a kind, a place and a time still meet, if
 *   three neighbouring places have that time.
 */
export function testMatrix(system: System, step = 1): void {
  describe.for(placeNames)('in the place %s, work that', (place) => {
    test.for(Object.entries(times).filter(([, time]) => hasTime(place, time)))('%s', async ([, time]) => {
      const offset = placeNames.indexOf(place) + Object.values(times).indexOf(time)
      const chosen = Object.entries<Kind>(kinds).filter((_, index) => (offset + index) % step === 0)
      using _ = controlFollowing()
      const cells = new Map<string, Cell>()
      for (const [name, kind] of chosen)
        if (system.places[place].pool !== undefined || !kind.needsPool) {
          cells.set(name, await runCell(system, place, { ...kind, ...(isJob(place) && kind.inJob) }, time))
        }
      const count = await system.countEffects()
      const faults = [...cells].flatMap(([name, cell]) => faultsOf(cell, count).map((fault) => `${name}: ${fault}`))
      expect(faults).toEqual([])
    })
  })
}
