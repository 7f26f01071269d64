/** The load: a closed loop of transfers in a separate process, controlled by lines of JSON on its input. */

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createHistogram } from 'node:perf_hooks'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { ClientError, type Transaction } from '@verdict/client'
import { createLog, startTelemetry } from '@verdict/telemetry'
import { startClient } from '../common/client.ts'
import type { Measured, Round, SnapshotCost, Work } from '../common/generator-process.ts'
import { measureShortTurn } from '../http/short-turn.ts'
import { accounts as allAccounts, type Bank, type BankName, banks, openingCents } from './bank.ts'
import { BaselineClient } from './baseline.ts'

/** Resolves to whether it was committed, or to what is measured instead of its milliseconds. */
type Transfer = (
  from: number,
  to: number,
  cents: number,
  wait: NonNullable<Round['wait']>,
  work: Work,
) => Promise<boolean | number>

const dayMs = 86_400_000
const { NATS_URL = 'nats://127.0.0.1:4222', ORDERS_URL, RESTATE_URL, SYSTEM } = process.env
const { transfer, snapshot, close } = await start()
console.log(JSON.stringify({ msg: 'serving' }))
process.once('SIGTERM', () => {
  close().then(
    () => process.exit(0),
    () => process.exit(1),
  )
})
for await (const line of createInterface({ input: process.stdin })) {
  const round = JSON.parse(line) as Round
  const order = () => transfer(round.item ?? randomAccount(round.accounts ?? allAccounts), 0, 1, 'visible', 'transfer')
  const measured = await (round.isShortTurn ? measureShortTurn(order, round) : measure(round))
  console.log(JSON.stringify({ msg: 'measured', ...measured }))
}

interface Running {
  readonly transfer: Transfer
  /** Adds up both banks in a snapshot. @throws Error if the sum is wrong */
  readonly snapshot?: () => Promise<SnapshotCost>
  readonly close: () => Promise<void>
}

function start(): Promise<Running> {
  if (ORDERS_URL !== undefined) return customers(ORDERS_URL)
  return SYSTEM === 'floor' ? baseline() : SYSTEM === 'saga' ? saga() : verdict()
}

/** Places orders over HTTP. It avoids `fetch`, which would take more CPU from the services. */
async function customers(ordersUrl: string): Promise<Running> {
  const { Pool } = await import('undici')
  const connections = new Pool(RESTATE_URL ?? ordersUrl)
  const requestFor = (sku: number) =>
    RESTATE_URL === undefined
      ? { path: `/orders/${sku}` }
      : { path: '/orders/place', headers: { 'content-type': 'application/json' }, body: `"${sku}"` }
  return {
    transfer: async (sku) => {
      const { statusCode, body } = await connections.request({ method: 'POST', ...requestFor(sku) })
      await body.dump()
      return statusCode === (RESTATE_URL === undefined ? 201 : 200)
    },
    close: () => connections.close(),
  }
}

async function saga(): Promise<Running> {
  const { startSaga } = await import('./saga.ts') // its library costs others time and memory
  return await startSaga(process.env['DATABASE_URL'] ?? '', NATS_URL)
}

async function baseline(): Promise<Running> {
  const client = await BaselineClient.connect(NATS_URL)
  return { transfer: (from, to, cents) => client.transfer(from, to, cents), close: () => client.close() }
}

async function verdict(): Promise<Running> {
  const log = createLog({ name: 'bench', level: 'warn' })
  const telemetry = await startTelemetry({ service: 'bench', version: 'bench', log })
  const client = await startClient({ servers: NATS_URL })
  const move = (bank: BankName, account: number, cents: number) => client.call<Bank>(bank).move({ account, cents })
  /** It writes the amount that is there, so that the books balance. */
  const readAndWrite = (from: number, to: number, wait: Round['wait'], isLogged: boolean) =>
    client.transaction(
      async (tx) => {
        if (isLogged) void tx.id
        await tx.on<Bank>('bank-a').balance({ account: from })
        await tx.on<Bank>('bank-b').move({ account: to, cents: 0 })
      },
      { ...(wait && { wait }) },
    )
  const writeAtOne = (account: number, defer: (tx: Transaction) => void = () => {}) =>
    client.transaction(async (tx) => {
      await tx.on<Bank>('bank-a').move({ account, cents: 0 })
      defer(tx)
    })
  /** Returns the milliseconds from the commit to the end of a deferred call. */
  const deferredMs = async (account: number, bank: BankName): Promise<number> => {
    await using announcements = createSocket('udp4')
    await once(announcements.bind(0, '127.0.0.1'), 'listening')
    const done = once(announcements, 'message').then(() => performance.now())
    const announceOn = announcements.address().port
    await writeAtOne(account, (tx) => tx.after<Bank>(bank).touch({ account, announceOn }))
    const committedMs = performance.now()
    return Math.max(0, (await done) - committedMs)
  }
  const deferLater = (account: number, delayMs: number) => (tx: Transaction) =>
    tx.after<Bank>('bank-a', { delayMs }).touch({ account })
  /**
   * Returns how many times as long a transaction takes that defers a call. One follows the other, so what the machine
   * does meanwhile strikes both.
   */
  const keepingRatio = async (account: number): Promise<number> => {
    const tookMs = { plain: 0, keeping: 0 }
    const both = ['plain', 'keeping'] as const
    for (const kind of Math.random() < 0.5 ? both : both.toReversed()) {
      const startedMs = performance.now()
      await writeAtOne(account, kind === 'plain' ? undefined : deferLater(account, dayMs))
      tookMs[kind] = performance.now() - startedMs
    }
    return tookMs.keeping / tookMs.plain
  }
  const inEitherDirection = (first: number, second: number, wait: Parameters<Transfer>[3], work: Work) => {
    const cents = Math.random() < 0.5 ? 1 : -1
    const legs = [
      ['bank-a', { account: first, cents }],
      ['bank-b', { account: second, cents: -cents }],
    ] as const
    const inTurn = work === 'in-order' || cents < 0 ? legs : legs.toReversed()
    const options = { wait, retry: 'contention' } as const
    if (work === 'crossing' || work === 'in-order')
      return client.transaction(async (tx) => {
        for (const [bank, input] of inTurn) await tx.on<Bank>(bank).move(input)
      }, options)
    const calls = inTurn.map(([bank, input]) => client.call<Bank>(bank).move(input))
    return client.submit(calls, { ...options, ordered: work === 'in-order-one-shot' })
  }
  const run = async (...[from, to, cents, wait, work]: Parameters<Transfer>): Promise<boolean | number> => {
    switch (work) {
      case 'transfer':
        await client.submit([move('bank-a', from, -cents), move('bank-b', to, cents)], { wait })
        return true
      case 'crossing':
      case 'in-order':
      case 'crossing-one-shot':
      case 'in-order-one-shot':
        await inEitherDirection(from, to, wait, work)
        return true
      case 'read-write':
      case 'logged':
        await readAndWrite(from, to, wait, work === 'logged')
        return true
      case 'one-phase':
        await writeAtOne(from)
        return true
      case 'deferring':
        await writeAtOne(from, deferLater(from, 0))
        return true
      case 'keeping':
        return await keepingRatio(from)
      case 'deferred':
        return await deferredMs(from, 'bank-a')
      case 'passing':
        return await deferredMs(from, 'bank-b')
    }
  }
  return {
    transfer: async (...transfer) => {
      try {
        return await run(...transfer)
      } catch (error) {
        console.error(`bench: ${error instanceof Error ? error.message : String(error)}`)
        return false
      }
    },
    snapshot: async () => {
      try {
        const { value, attempts, heldMs } = await client.snapshot(banks, (view) =>
          Promise.all(banks.map((bank) => view.on<Bank>(bank).total())),
        )
        const [cents, expected] = [value.reduce((sum, each) => sum + each), banks.length * allAccounts * openingCents]
        if (cents !== expected) throw new Error(`A snapshot showed ${cents} cents, but the banks hold ${expected}.`)
        return { attempts, heldMs }
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== 'snapshot-unavailable') throw error
        console.error(`bench: ${error.message}`)
        return 'unavailable'
      }
    },
    close: async () => {
      await client.stop()
      await telemetry.stop()
    },
  }
}

async function measure({
  inFlight,
  warmUpMs,
  measureMs,
  transfers = Number.POSITIVE_INFINITY,
  paceMs = 0,
  wait = 'decided',
  work = 'transfer',
  accounts = allAccounts,
  hasOwnAccounts = false,
  snapshotEveryMs,
}: Round): Promise<Measured> {
  const histogram = createHistogram()
  const beginMs = performance.now() + warmUpMs
  const endMs = beginMs + measureMs
  const counted = { committed: 0, refused: 0 }
  let begun = 0
  const worker = async (_: unknown, position: number): Promise<void> => {
    const account = (): number => (hasOwnAccounts ? position + 1 : randomAccount(accounts))
    for (let startedMs = performance.now(); startedMs < endMs && begun < transfers; startedMs = performance.now()) {
      begun += 1
      const result = await transfer(account(), account(), 1, wait, work)
      const nowMs = performance.now()
      if (paceMs > 0) await sleep(Math.max(0, startedMs + paceMs - nowMs))
      if (result === false) counted.refused += 1
      if (result === false || nowMs < beginMs) continue
      // A transfer that ends late counts for the latency, because the slowest ones would otherwise be missed.
      const tookMs = typeof result === 'number' ? result : nowMs - startedMs
      histogram.record(Math.max(1, Math.round(tookMs * 1_000)))
      if (nowMs <= endMs) counted.committed += 1
    }
  }
  const [snapshots] = await Promise.all([
    snapshotEveryMs === undefined ? [] : takeSnapshots(beginMs, endMs, snapshotEveryMs),
    ...Array.from({ length: inFlight }, worker),
  ])
  return {
    perSecond: counted.committed / (measureMs / 1_000),
    p50Ms: histogram.percentile(50) / 1_000,
    p99Ms: histogram.percentile(99) / 1_000,
    maxMs: histogram.max / 1_000,
    snapshots,
    ...counted,
  }
}

/**
 * Begins one snapshot in each interval between two times. A slow snapshot delays the next, and none begins after the
 * end.
 */
async function takeSnapshots(beginMs: number, endMs: number, everyMs: number): Promise<SnapshotCost[]> {
  if (snapshot === undefined) throw new Error(`The system ${SYSTEM} has no snapshots.`)
  const costs: SnapshotCost[] = []
  for (let atMs = beginMs; Math.max(atMs, performance.now()) < endMs - 1; atMs += everyMs) {
    await sleep(Math.max(0, atMs - performance.now()))
    costs.push(await snapshot())
  }
  return costs
}

function randomAccount(accounts: number): number {
  return 1 + Math.floor(Math.random() * accounts)
}
