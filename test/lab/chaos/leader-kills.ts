import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../../../infra/servers/until.ts'
import { auditIndependently, waitUntilIdle } from './final-checks.ts'
import { oneMachine } from './hosts.ts'
import { System } from './system.ts'
import { TransferTotals } from './transfer-totals.ts'

/** What the clients saw of leaders that died under them. */
export interface Seen {
  readonly kills: number
  /** Transfers in flight when a leader was killed, added up. */
  readonly inFlight: number
  readonly committed: number
  readonly committedOnShortPath: number
  readonly aborted: number
  /** Why, and whether it was in flight when a leader was killed. */
  readonly aborts: readonly string[]
  /** The number of results "in doubt", after which a client had to retry. */
  readonly doubts: number
  /** Operations that ran more than once for one transfer, or ran and belong to none. */
  readonly executedAgain: number
  /** The longest time without a commit around each kill, in milliseconds. */
  readonly pausesMs: readonly number[]
  readonly open: readonly string[]
  readonly balanced: boolean
  readonly audit: string
  /** Nothing was aborted, in doubt, executed again or left open, and the audit found nothing. */
  readonly isFlawless: boolean
}

/** Every lane has separate accounts, so that only the death of a leader can delay it. */
const load = { lanes: 8, accounts: 24, ownAccounts: true, keepEvery: 0, defers: false } as const
/** Between one kill and the next, once all are back. */
const killPauseMs = 300
const progressBetweenKills = 20
const pollMs = 10
const patienceMs = 60_000

export interface KillOptions {
  /** The number of client processes, at most 3. */
  readonly clients?: number
  /** The longest pause between two transfers of a lane. */
  readonly paceMs?: number
  /** Whether the leader is a plain replica, whose NATS server survives it. */
  readonly isPlainNats?: boolean
}

/** Kills the leader so often, as `kill -9` does, while clients move money; the killed one comes back each time. */
export async function killLeaders(
  kills: number,
  onKill: (kill: number, pauseMs: number) => void,
  { clients = 3, paceMs = 20, isPlainNats = false }: KillOptions = {},
): Promise<Seen> {
  const system = await System.start({
    network: oneMachine(),
    isPlainNats,
    databases: ['PostgreSQL', 'PostgreSQL'],
    clients,
    load: { ...load, paceMs },
    // An operation of a one-shot may run again at another instance, without effect: here it can be counted that none
    // did.
    withSecondInstances: false,
    withAuditor: false,
    withSmallDisks: false,
  })
  let isFlawless = false
  try {
    const totals = new TransferTotals(system.ledgerFiles)
    const pausesMs: number[] = []
    const struck = new Set<string>()
    let inFlight = 0
    for (let kill = 1; kill <= kills; kill += 1) {
      await moreCommitted(totals)
      await pause(killPauseMs * Math.random())
      const leader = await waitFor(() => system.leader())
      await waitFor(async () => {
        totals.poll()
        return totals.open.size > 0
      })
      inFlight += totals.open.size
      for (const transfer of totals.open.keys()) struck.add(transfer)
      const fromMs = Date.now()
      await leader.program.kill()
      await waitFor(async () => {
        const next = await system.leader()
        return next !== undefined && next.status.term > leader.status.term
      })
      await moreCommitted(totals)
      const pauseMs = totals.longestPauseMs(fromMs, Date.now())
      pausesMs.push(pauseMs)
      onKill(kill, pauseMs)
      await leader.program.start()
      await system.waitForGroup()
    }
    const open = await waitUntilIdle(system, totals)
    totals.poll()
    const { committed, committedOnShortPath, aborted, doubts } = totals
    const aborts = totals.abortNotes.map(({ transfer, note, atMs }) => {
      const where = struck.has(transfer) ? 'in flight at a kill' : 'not in flight at any kill'
      return `${new Date(atMs).toISOString()} ${where}: ${note}`
    })
    const { balanced, text } = await auditIndependently(system, load.accounts)
    const seen = { kills, inFlight, committed, committedOnShortPath, aborted, aborts, doubts, pausesMs, open, balanced }
    const again = executedAgain(system.folder, totals)
    isFlawless = aborted + doubts + open.length + again === 0 && balanced
    return { ...seen, executedAgain: again, audit: text, isFlawless }
  } finally {
    await system[Symbol.asyncDispose]()
    if (isFlawless) system.remove()
    else console.log(`Logs, ledgers and data: ${system.folder}`)
  }
}

/** Each transfer has two branches of one call each. */
function executedAgain(folder: string, totals: TransferTotals): number {
  const executions = new Map<string, number>()
  for (const file of globSync(join(folder, '*.executions'))) {
    for (const transfer of readFileSync(file, 'utf8').split('\n').filter(Boolean))
      executions.set(transfer, (executions.get(transfer) ?? 0) + 1)
  }
  return [...executions].filter(([transfer, times]) => times !== 2 || !totals.outcomes.has(transfer)).length
}

async function moreCommitted(totals: TransferTotals): Promise<void> {
  totals.poll()
  const target = totals.committed + progressBetweenKills
  await waitFor(async () => {
    totals.poll()
    return totals.committed >= target
  })
}

function waitFor<T>(look: () => Promise<T>): Promise<Exclude<T, undefined | false>> {
  return until(look, patienceMs, pollMs)
}
