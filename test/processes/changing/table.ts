import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { postgresPrograms } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import type { Transfer } from './load.ts'
import { Mishaps } from './mishaps.ts'
import { at, names, Stopped, System } from './system.ts'

const patience = { timeout: 45_000, interval: 500 }

type AnySteps = Readonly<Record<string, () => unknown>>

/** A procedure of docs/operate/changing-a-database.md on a running system. */
export interface Procedure<Steps extends AnySteps> {
  /** In the order of the page. */
  readonly steps: Steps
  /** The transfers that the procedure discards on purpose. */
  readonly isDiscarded?: (transfer: Transfer) => boolean
}

/**
 * One run of a procedure, and how it ends. Unless the row says otherwise, the books balance, transfers commit, and
 * `verdict status` finds nothing.
 */
export interface Row<Steps extends AnySteps> {
  readonly title: string
  /** What the operator does instead of a step. */
  readonly instead?: { readonly [Name in keyof Steps]?: (system: System, step: Steps[Name]) => unknown }
  /** Whether the steps are interrupted and repeated, and other services have `Mishaps` meanwhile. */
  readonly mishaps?: 'all' | 'steps'
  /** The error of the step at which the operator has to stop. */
  readonly stopsWith?: RegExp
  /** What `verdict status` reports. */
  readonly status?: RegExp
  /** Whether new transfers fail. */
  readonly refuses?: true
  /**
   * Whether transfers are applied in part. Without `status`, this is a mistake of which the page says that Verdict
   * cannot detect it.
   */
  readonly splits?: true
  /** What the operator does once `verdict status` has reported the cause. Transfers must then commit again. */
  readonly repair?: (steps: Steps, system: System) => unknown
  /** Further checks, at the end. */
  readonly finally?: (system: System) => Promise<void>
}

/** What `verdict status` reports about an instance that still runs on the store from which `payments` has moved. */
export const movedAway: RegExp =
  /payments.* takes no new work, because .*(reaches a different database|declared as left)/

/** Replaces a step that the operator forgets. */
export const forgotten = (): void => undefined

/** Defines a test for each row. `prepare` starts the system, and returns the procedure. */
export function table<Steps extends AnySteps>(
  title: string,
  prepare: (system: System) => Promise<Procedure<Steps>>,
  rows: readonly Row<NoInfer<Steps>>[],
): void {
  // The PostgreSQL from npm has no client programs.
  describe.skipIf(!existsSync(join(postgresPrograms(), 'psql')))(title, { timeout: 300_000 }, () => {
    for (const row of rows) {
      test(row.title, async () => {
        await using system = new System()
        const procedure = await prepare(system)
        await using mishaps = row.mishaps === 'all' ? await Mishaps.begin(system.site) : undefined
        system.isClumsy = row.mishaps !== undefined
        expect(await carryOut(system, procedure, row)).toMatch(row.stopsWith ?? /^$/)
        await mishaps?.end()
        await system.load.seeSeveral(row.refuses ? 'failed' : 'committed')
        const endedBefore = system.load.transfers.length
        await expect.poll(() => system.verdict('status'), patience).toMatch(row.status ?? /All is well/)
        if (row.refuses) expect(system.load.transfers.slice(endedBefore).filter(isCommitted)).toEqual([])
        if (row.repair !== undefined) {
          await row.repair(procedure.steps, system)
          await system.load.seeSeveral('committed')
        }
        await system.load.stop()
        if (row.splits) expect(await wrongTransfers(system, procedure)).not.toEqual([])
        else await expect.poll(() => wrongTransfers(system, procedure), patience).toEqual([])
        await row.finally?.(system)
      })
    }
  })
}

const isCommitted = ({ outcome }: Transfer): boolean => outcome === 'committed'

/** Returns the message of the step that stopped the operator, or an empty string. */
async function carryOut<Steps extends AnySteps>(
  system: System,
  { steps }: Procedure<Steps>,
  { instead }: Row<Steps>,
): Promise<string> {
  try {
    for (const [name, step] of Object.entries(steps) as [keyof Steps, Steps[keyof Steps] & (() => unknown)][]) {
      const replacement = instead?.[name]
      await (replacement === undefined ? step() : replacement(system, step))
    }
    return ''
  } catch (error) {
    if (error instanceof Stopped) return error.message
    throw error
  }
}

/**
 * The transfers that are applied in part, twice, or against what the client has learned, in the databases that the
 * addresses lead to.
 */
async function wrongTransfers(system: System, { isDiscarded }: Procedure<AnySteps>): Promise<string[]> {
  const entries = await Promise.all(
    names.map((name) => query<{ transfer: string }>(at(system.bank(name).address, name), 'select transfer from entry')),
  )
  const counts = Map.groupBy(entries.flat(), ({ transfer }) => transfer)
  return system.load.transfers.flatMap((transfer) => {
    const { name, outcome } = transfer
    const count = counts.get(name)?.length ?? 0
    const allowed = { committed: isDiscarded?.(transfer) ? [0, 2] : [2], aborted: [0], unknown: [0, 2] }[outcome]
    return allowed.includes(count) ? [] : [`${name} is ${outcome}, and has ${count} of 2 entries`]
  })
}
