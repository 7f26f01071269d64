// Runs recipes under all faults, and checks their promises.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { comesTrue } from '../../../../infra/servers/until.ts'
import { findAcceptedFalsifications } from './falsify.ts'
import { type Fault, type FaultKind, faultsOf } from './faults.ts'
import { type Reply, System, type SystemOptions } from './system.ts'

/** One run of a recipe. */
export interface Round {
  readonly system: System
  /** A number that no other round of this system has, for the keys of its rows. */
  readonly round: number
}

export interface Result extends Round {
  readonly fault: FaultKind
  /** In the order of their arrival. */
  readonly replies: readonly (Reply & { readonly customer: number })[]
}

export interface Recipe {
  /** What the manual promises, as the title of the tests. */
  readonly promise: string
  /** The databases to which its transaction writes. */
  readonly writes: readonly string[]
  /** Whether it commits in one phase. By default it does if it writes to one database. */
  readonly isOnePhase?: boolean
  /** Whether a customer repeats a request that got a status of 500 or more, as the manual advises with a key. */
  readonly isRepeated?: boolean
  /** The faults that cannot apply, each with the reason. */
  readonly without?: Readonly<Partial<Record<FaultKind, string>>>
  /** Creates the rows of a round. */
  readonly prepare?: (round: Round) => Promise<unknown>
  /** Customers 1 and 2 compete for the rows of a round. The first request of a round must succeed without a fault. */
  readonly request: (round: Round, customer: number) => Promise<Reply>
  /**
   * Asserts the promise. All outcomes have been applied, but deferred calls may still be running. The round without a
   * fault is checked again with falsified rows and replies, which must fail (`falsify.ts`).
   */
  readonly check: (result: Result) => Promise<void>
}

/** Declares a test for each recipe and fault. Returns access to the system, for tests of further faults. */
export function testRecipes(options: SystemOptions, recipes: readonly Recipe[]): () => System {
  const end = new AsyncDisposableStack()
  let system: System
  beforeAll(async () => {
    system = await System.start(options, end)
  })
  afterAll(() => end.disposeAsync())

  for (const recipe of recipes) {
    const { promise, writes, isOnePhase = writes.length === 1, without = {} } = recipe
    describe(promise, () => {
      for (const fault of faultsOf(writes, isOnePhase).filter(({ kind }) => !(kind in without)))
        test(fault.title, async ({ onTestFailed }) => {
          onTestFailed(() => console.error(system.logs))
          const result = await runRecipe(system, recipe, fault)
          if (fault.kind === 'none')
            expect(await findAcceptedFalsifications(recipe, result), 'what the check accepts').toEqual([])
        })
    })
  }
  return () => system
}

/** Runs a recipe under one fault. It fails if the promise is broken, a service exits, or the recipe stops working. */
export async function runRecipe(system: System, recipe: Recipe, fault: Fault): Promise<Result> {
  await awaitSuccess(system, recipe)
  const round = await beginRound(system, recipe)
  const replies: Result['replies'][number][] = []
  const send = async (customer: number): Promise<void> => {
    replies.push({ ...(await recipe.request(round, customer)), customer })
  }
  await fault.run(system, send)
  const errors = replies.filter(({ status }) => status >= 300)
  if (fault.kind === 'none') expect(errors, 'errors without a fault').toEqual([])
  await awaitSuccess(system, recipe)
  if (recipe.isRepeated) for (const { customer } of replies.filter(({ status }) => status >= 500)) await send(customer)
  await system.settle()
  const result = { ...round, fault: fault.kind, replies }
  await recipe.check(result)
  expectNoExit(system)
  return result
}

/** Asserts that there is one row for each success, at most one for each doubt, and none for any other reply. */
export function expectRowsAsReported({ replies }: Result, rows: number): void {
  const successes = replies.filter(({ status }) => status < 300).length
  const doubts = replies.filter(({ body }) => Object(body).code === 'in-doubt').length
  expect(rows, JSON.stringify(replies)).toBeGreaterThanOrEqual(successes)
  expect(rows, JSON.stringify(replies)).toBeLessThanOrEqual(successes + doubts)
}

let lastRound = 0

async function beginRound(system: System, recipe: Recipe): Promise<Round> {
  lastRound += 1
  const round = { system, round: lastRound }
  await recipe.prepare?.(round)
  return round
}

/** Sends requests, each in a new round, until one succeeds. */
async function awaitSuccess(system: System, recipe: Recipe): Promise<void> {
  let reply: Reply | undefined
  const hasSucceeded = await comesTrue(async () => {
    expectNoExit(system)
    reply = await recipe.request(await beginRound(system, recipe), 1)
    return reply.status < 300
  })
  if (!hasSucceeded) throw new Error(`The recipe fails without a fault: ${JSON.stringify(reply)}`)
  await system.settle()
}

function expectNoExit({ services }: System): void {
  const exited = [...services.values()].filter(({ isRunning }) => !isRunning).map(({ name }) => name)
  expect(exited, 'services that have exited').toEqual([])
}
