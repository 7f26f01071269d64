/** A client process. It transfers between random accounts, writes a ledger, and repeats the same ids after a crash. */
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import {
  isCommittedWithHazards,
  isInDoubt,
  isTransactionAborted,
  type PlannedCall,
  type Receipt,
  type Transaction,
  type Verdict,
} from '@verdict/client'
import { z } from 'zod'
import { isUnavailable, startClient } from '../bench/common/client.ts'
import type { Bank } from './bank.ts'
import { type BankAccount, type Begun, entriesIn, Ledger, type TransferResult } from './ledger.ts'

/** One in this many transfers that defer a call also defers one that hangs. */
const hangEvery = 10

/** For how long after the start of its transfer that call hangs. */
const hangMs = 5_000

const { name, servers, banks, ledgerFile, lanes, accounts, ownAccounts, keepEvery, paceMs, defers } = z
  .object({
    name: z.string(),
    servers: z.string(),
    banks: z.tuple([z.string()], z.string()),
    ledgerFile: z.string(),
    lanes: z.number(),
    accounts: z.number(),
    /** Each lane moves money between accounts that no other touches, so that none waits for another's locks. */
    ownAccounts: z.boolean(),
    /** One of so many transfers has an id of one run only, which cannot be run again. 0: none. */
    keepEvery: z.number(),
    /** Longest pause between two transfers of a lane. */
    paceMs: z.number(),
    defers: z.boolean(),
  })
  .parse(JSON.parse(process.env['SETTINGS'] ?? '{}'))

const againPauseMs = 200
/**
 * Part of the transfers that are one-shots: their branches lock at the same time, in no order, and so may wait for the
 * auditor while it waits for them.
 */
const oneShots = ownAccounts ? 0.5 : 0.25
/** Runs of one transfer: so many that only a system that never comes back exhausts them. */
const maxRuns = 2_000
/**
 * The hops of a commit that the log decides, if the client has asked for the votes itself (R35). The normal commit has
 * six.
 */
const shortPathHops = 5

const before = unfinished()
const ledger = new Ledger(ledgerFile)
const verdict = await startClient({ name, servers })
let stopping = false
let made = before.made
process.once('SIGTERM', () => {
  stopping = true
})
console.log('serving')
await Promise.all(Array.from({ length: lanes }, (_, lane) => work(lane)))
await verdict.close()
process.exit(0)

/** Repeats the transfers for which an earlier process got no outcome, and then begins new ones. */
async function work(lane: number): Promise<void> {
  for (let old = before.transfers.pop(); old !== undefined; old = before.transfers.pop()) await runToOutcome(old, true)
  while (!stopping) {
    const transfer = newTransfer(lane)
    await ledger.write(transfer)
    await runToOutcome(transfer, false)
    await pause(Math.random() * paceMs)
  }
}

function newTransfer(lane: number): Begun {
  made += 1
  const [from, to] = ownAccounts ? laneAccounts(lane) : [randomAccount(), randomAccount()]
  const hasKeptId = keepEvery === 0 || made % keepEvery !== 0
  return {
    kind: 'begun',
    transfer: `${name}-${made}`,
    ...(hasKeptId ? { id: verdict.newId() } : {}),
    bankAccounts: sameAccount(from, to) ? [from, { ...to, account: (to.account + 1) % accounts }] : [from, to],
    cents: ownAccounts ? 1 : 1 + Math.floor(Math.random() * 500),
    way: Math.random() < oneShots ? 'one-shot' : 'interactive',
    ...(defers && confirmingBanks()),
    atMs: Date.now(),
  }
}

/** Runs a transfer under the same id until it has an outcome. */
async function runToOutcome(transfer: Begun, isOld: boolean): Promise<void> {
  for (let run = isOld ? 2 : 1; ; run += 1) {
    const entry = await runOnce(transfer, run)
    await ledger.write(entry)
    if (entry.what !== 'doubt') return
    if (transfer.id === undefined || run > maxRuns) {
      await ledger.write({ kind: 'result', transfer: transfer.transfer, what: 'unknown', atMs: Date.now() })
      return
    }
    await pause(againPauseMs)
  }
}

async function runOnce(transfer: Begun, run: number): Promise<TransferResult> {
  const resultEntry = (what: TransferResult['what'], code?: string, note?: string): TransferResult => ({
    kind: 'result',
    transfer: transfer.transfer,
    what,
    ...(code === undefined ? {} : { code }),
    ...(note === undefined ? {} : { note }),
    atMs: Date.now(),
  })
  // The outcome can no longer be found out, and a run under another id could transfer twice.
  if (run > 1 && transfer.id === undefined) return resultEntry('doubt', 'cannot-retry')
  try {
    const { cost } = await execute(verdict, transfer)
    return { ...resultEntry('committed'), ...(cost?.hops === shortPathHops && { isShortPath: true }) }
  } catch (error) {
    if (isCommittedWithHazards(error)) return resultEntry('hazard', error.code, error.message)
    if (isInDoubt(error)) return resultEntry('doubt', error.code, error.message)
    // This run has done nothing, but an earlier one may have committed.
    if (isUnavailable(error)) return resultEntry(run === 1 ? 'aborted' : 'doubt', error.code, error.message)
    if (!isTransactionAborted(error)) throw error
    // The request of an earlier run may still be decided otherwise, so this run's failure is final only once it is
    // recorded.
    return resultEntry(run === 1 || error.recorded ? 'aborted' : 'doubt', error.reason.code, error.message)
  }
}

async function execute(
  client: Verdict,
  { transfer, id, bankAccounts, cents, way, confirmedBy, countersignedBy, atMs }: Begun,
): Promise<Receipt> {
  // Every run of a transfer must defer the same calls, so this depends only on its ledger entry.
  const hanging = Math.floor(atMs) % hangEvery === 0 ? { untilMs: atMs + hangMs } : undefined
  const confirmation = { transfer, ...(countersignedBy !== undefined && { countersignedBy }) }
  const [from, to] = bankAccounts
  const idOption = id === undefined ? {} : { id }
  const moves = [
    { target: from, cents: -cents },
    { target: to, cents },
  ].toSorted((a, b) => inLockOrder(a.target, b.target))
  if (way === 'one-shot') {
    const calls: readonly PlannedCall[] = moves.map(({ target, cents: moved }) =>
      client.call<Bank>(target.bank).move({ transfer, account: target.account, cents: moved }),
    )
    const after = confirmedBy === undefined ? [] : [client.call<Bank>(confirmedBy).confirm(confirmation)]
    if (confirmedBy !== undefined && hanging) after.push(client.call<Bank>(confirmedBy).hang(hanging))
    return (await client.submit(calls, { ...idOption, after })).receipt
  }
  const work = async (tx: Transaction): Promise<void> => {
    for (const { target, cents: moved } of moves)
      await tx.on<Bank>(target.bank).move({ transfer, account: target.account, cents: moved })
    if (confirmedBy !== undefined) tx.after<Bank>(confirmedBy).confirm(confirmation)
    if (confirmedBy !== undefined && hanging) tx.after<Bank>(confirmedBy).hang(hanging)
  }
  return (await (id === undefined ? client.transaction(work) : client.transaction(work, { id }))).receipt
}

function confirmingBanks(): Pick<Begun, 'confirmedBy' | 'countersignedBy'> {
  const [confirmedBy, countersignedBy] = [pick(banks), pick(banks)]
  return { confirmedBy, ...(countersignedBy !== confirmedBy && { countersignedBy }) }
}

function randomAccount(): BankAccount {
  return { bank: pick(banks), account: Math.floor(Math.random() * accounts) }
}

/** Two banks, so that there are always two branches; one account of each is the lane's. */
function laneAccounts(lane: number): [BankAccount, BankAccount] {
  const account = Number(/\d+$/.exec(name)?.[0] ?? 0) * lanes + lane
  const first = Math.floor(Math.random() * banks.length)
  const second = (first + 1 + Math.floor(Math.random() * (banks.length - 1))) % banks.length
  return [
    { bank: banks[first] ?? banks[0], account },
    { bank: banks[second] ?? banks[0], account },
  ]
}

/** All transactions lock in this order, the auditor's too, so that few deadlock. */
function inLockOrder(one: BankAccount, other: BankAccount): number {
  return one.bank === other.bank ? one.account - other.account : one.bank < other.bank ? -1 : 1
}

function sameAccount(one: BankAccount, other: BankAccount): boolean {
  return one.bank === other.bank && one.account === other.account
}

function pick<T>(values: readonly [T, ...T[]]): T {
  return values[Math.floor(Math.random() * values.length)] ?? values[0]
}

/** Reads from the ledger what earlier processes of this client have left. */
function unfinished(): { readonly transfers: Begun[]; readonly made: number } {
  let text = ''
  try {
    text = readFileSync(ledgerFile, 'utf8')
  } catch {
    // This is the first start.
  }
  const open = new Map<string, Begun>()
  let count = 0
  for (const entry of entriesIn(text)) {
    if (entry.kind === 'begun') {
      open.set(entry.transfer, entry)
      count = Math.max(count, Number(entry.transfer.slice(entry.transfer.lastIndexOf('-') + 1)))
    } else if (entry.kind === 'result' && entry.what !== 'doubt') open.delete(entry.transfer)
  }
  return { transfers: [...open.values()], made: count }
}
