import { type Books, type Receipt, signatureOf } from './books.ts'
import type { Begun, Entry, TransferResult } from './ledger.ts'

/** What was examined, and what is wrong with it. */
export interface Finding {
  readonly what: string
  readonly problems: readonly string[]
}

/** Everything that is known at the end. */
export interface Evidence {
  readonly books: readonly Books[]
  /** What all clients and the auditor wrote down. */
  readonly entries: readonly Entry[]
  /** What deferred calls requested of another system, in any order. */
  readonly requests: readonly Receipt[]
  /** What each account held at first. */
  readonly openingCents: number
}

type Outcome = 'committed' | 'aborted'

/** Compares the stores with the clients' results, and with each other. */
export function check({ books, entries, requests, openingCents }: Evidence): Finding[] {
  const begun = new Map(entries.filter((entry) => entry.kind === 'begun').map((entry) => [entry.transfer, entry]))
  const outcomesByTransfer = reportedOutcomes(entries)
  const moved = movementsOf(books)
  return [
    {
      what: `no transfer was reported with two outcomes (${begun.size} transfers)`,
      problems: [...outcomesByTransfer].filter(([, outcomes]) => outcomes.size > 1).map(([transfer]) => transfer),
    },
    {
      what: `each committed transfer is applied once in all its banks (${count(outcomesByTransfer, 'committed')})`,
      problems: [...begun.values()].flatMap((transfer) =>
        outcomesByTransfer.get(transfer.transfer)?.has('committed')
          ? differences(transfer, moved.get(transfer.transfer))
          : [],
      ),
    },
    {
      what: `no aborted transfer is applied (${count(outcomesByTransfer, 'aborted')})`,
      problems: [...begun.keys()].filter(
        (transfer) => outcomesByTransfer.get(transfer)?.has('aborted') && moved.has(transfer),
      ),
    },
    {
      what: 'each transfer without a result is applied once in all its banks, or in none',
      problems: [...begun.values()].flatMap((transfer) => {
        const found = moved.get(transfer.transfer)
        return outcomesByTransfer.has(transfer.transfer) || found === undefined ? [] : differences(transfer, found)
      }),
    },
    {
      what: 'there is nothing that no client began',
      problems: [...moved.keys()].filter((transfer) => !begun.has(transfer)),
    },
    {
      what: 'each account holds what its movements come to',
      problems: books.flatMap((own) => imbalances(own, openingCents)),
    },
    { what: 'the total is what it was', problems: totalProblems(books, openingCents) },
    {
      what: 'no branch is prepared any more',
      problems: books.flatMap(({ bank, prepared }) => prepared.map((id) => `${bank} holds ${id}`)),
    },
    {
      what: 'no account is locked any more',
      problems: books.flatMap(({ bank, locked }) => locked.map((account) => `${bank}/${account}`)),
    },
    { what: 'all stores agree about each transaction', problems: contradictions(books) },
    ...deferredCallFindings(books, requests, [...begun.values()], new Set(moved.keys())),
    auditFinding(books, entries, openingCents),
    ...snapshotFindings(entries, total(books, openingCents)),
    {
      what: 'no client got a hazard',
      problems: entries.flatMap((entry) =>
        entry.kind === 'result' && entry.what === 'hazard' ? [entry.transfer] : [],
      ),
    },
  ]
}

/** Compares what deferred calls wrote, and what they requested elsewhere, with the transfers that are committed. */
function deferredCallFindings(
  books: readonly Books[],
  requests: readonly Receipt[],
  begun: readonly Begun[],
  committed: ReadonlySet<string>,
): readonly Finding[] {
  const done = Map.groupBy(
    books.flatMap(({ bank, receipts }) => receipts.map((receipt) => ({ bank, ...receipt }))),
    ({ transfer }) => transfer,
  )
  const requestsByTransfer = Map.groupBy(requests, ({ transfer }) => transfer)
  const deferring = begun.filter(({ confirmedBy }) => confirmedBy !== undefined)
  const signing = deferring.filter(({ countersignedBy }) => countersignedBy !== undefined)
  const keysOf = (receipts: readonly Receipt[] = []): string => [...new Set(receipts.map(({ key }) => key))].join()
  return [
    {
      what: `a call after the commit took effect once, and none without the commit (${deferring.length} transfers)`,
      problems: deferring.flatMap(({ transfer, confirmedBy }) => {
        const found = (done.get(transfer) ?? []).map(({ bank }) => bank).join()
        const expected = committed.has(transfer) ? confirmedBy : ''
        return found === expected ? [] : [`${transfer}: expected at ${expected || 'none'}, found at ${found || 'none'}`]
      }),
    },
    {
      what: `a deferred call that calls another bank took effect once in both (${signing.length} transfers)`,
      problems: signing.flatMap(({ transfer, confirmedBy = '', countersignedBy = '' }) => {
        const signers = (done.get(signatureOf(transfer)) ?? []).map(({ bank }) => bank)
        const found = signers.toSorted().join()
        const expected = committed.has(transfer) ? [confirmedBy, countersignedBy].toSorted().join() : ''
        return found === expected ? [] : [`${transfer}: expected at ${expected || 'none'}, found at ${found || 'none'}`]
      }),
    },
    {
      what: `its request to another system was repeated only under its key (${requests.length} requests)`,
      problems: deferring.flatMap(({ transfer }) =>
        keysOf(requestsByTransfer.get(transfer)) === keysOf(done.get(transfer))
          ? []
          : [`${transfer}: requested under ${keysOf(requestsByTransfer.get(transfer)) || 'no key'}`],
      ),
    },
    {
      what: 'no deferred call waits any more',
      problems: books.flatMap(({ bank, waiting }) => waiting.map((key) => `${bank} has ${key}`)),
    },
  ]
}

function reportedOutcomes(entries: readonly Entry[]): Map<string, Set<Outcome>> {
  const outcomesByTransfer = new Map<string, Set<Outcome>>()
  const isOutcome = (what: TransferResult['what']): what is Outcome => what === 'committed' || what === 'aborted'
  for (const entry of entries) {
    if (entry.kind !== 'result' || !isOutcome(entry.what)) continue
    outcomesByTransfer.set(entry.transfer, (outcomesByTransfer.get(entry.transfer) ?? new Set()).add(entry.what))
  }
  return outcomesByTransfer
}

/** By transfer: movements as `bank/account cents`, sorted. */
function movementsOf(books: readonly Books[]): Map<string, string[]> {
  const moved = new Map<string, string[]>()
  for (const { bank, movements } of books) {
    for (const { transfer, account, cents } of movements) {
      const own = moved.get(transfer) ?? []
      own.push(`${bank}/${account} ${cents}`)
      moved.set(transfer, own)
    }
  }
  for (const own of moved.values()) own.sort()
  return moved
}

function differences({ transfer, bankAccounts: [from, to], cents }: Begun, found: readonly string[] = []): string[] {
  const expected = [`${from.bank}/${from.account} ${-cents}`, `${to.bank}/${to.account} ${cents}`].toSorted()
  if (expected.join() === found.join()) return []
  return [`${transfer}: expected ${expected.join(' and ')}, found ${found.join(' and ') || 'nothing'}`]
}

function imbalances({ bank, balances, movements }: Books, openingCents: number): string[] {
  const expected = new Map([...balances.keys()].map((account) => [account, openingCents]))
  for (const { account, cents } of movements) expected.set(account, (expected.get(account) ?? 0) + cents)
  return [...expected].flatMap(([account, cents]) =>
    balances.get(account) === cents
      ? []
      : [`${bank}/${account} holds ${balances.get(account)}, its movements come to ${cents}`],
  )
}

function totalProblems(books: readonly Books[], openingCents: number): string[] {
  const [found, expected] = [sum(books.flatMap(({ balances }) => [...balances.values()])), total(books, openingCents)]
  return found === expected ? [] : [`all accounts hold ${found} cents, ${expected} were expected`]
}

function contradictions(books: readonly Books[]): string[] {
  const states = new Map<string, Set<string>>()
  for (const { ended, prepared } of books) {
    for (const { id, state } of ended) states.set(id, (states.get(id) ?? new Set()).add(state))
    const endedHere = new Set(ended.map(({ id }) => id))
    for (const id of prepared) if (endedHere.has(id)) states.set(id, (states.get(id) ?? new Set()).add('prepared'))
  }
  return [...states].filter(([, found]) => found.size > 1).map(([id, found]) => `${id} is ${[...found].join(' and ')}`)
}

function auditFinding(books: readonly Books[], entries: readonly Entry[], openingCents: number): Finding {
  const audits = entries.filter((entry) => entry.kind === 'audited' && entry.what === 'committed')
  const expected = total(books, openingCents)
  return {
    what: `every audit saw the whole total (${audits.length} audits)`,
    problems: audits.flatMap((entry) =>
      entry.kind === 'audited' && entry.cents !== expected
        ? [`at ${new Date(entry.atMs).toISOString()} it was ${entry.cents}, ${expected} were expected`]
        : [],
    ),
  }
}

function snapshotFindings(entries: readonly Entry[], expected: number): readonly Finding[] {
  const snapshots = entries.filter((entry) => entry.kind === 'snapshot')
  const read = snapshots.filter(({ what }) => what === 'read')
  return [
    {
      what: `every snapshot showed the whole total (${read.length} snapshots)`,
      problems: read
        .filter(({ cents }) => cents !== expected)
        .map(({ atMs, cents }) => `at ${new Date(atMs).toISOString()} it was ${cents}, ${expected} were expected`),
    },
    {
      what: 'no snapshot was refused',
      problems: snapshots.filter(({ what }) => what === 'refused').map(({ note = '' }) => note),
    },
  ]
}

function total(books: readonly Books[], openingCents: number): number {
  return sum(books.map(({ balances }) => balances.size)) * openingCents
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, number) => all + number, 0)
}

function count(outcomesByTransfer: ReadonlyMap<string, ReadonlySet<Outcome>>, outcome: Outcome): number {
  return [...outcomesByTransfer.values()].filter((outcomes) => outcomes.has(outcome)).length
}
