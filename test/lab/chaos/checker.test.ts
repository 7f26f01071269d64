import { describe, expect, test } from 'vitest'
import { type Books, signatureOf } from './books.ts'
import { check, type Evidence } from './checker.ts'
import type { Begun, Entry, TransferResult } from './ledger.ts'

const openingCents = 100

function begun(transfer: string, cents: number): Begun {
  const bankAccounts = [
    { bank: 'bank-a', account: 0 },
    { bank: 'vault', account: 1 },
  ] as const
  const banks = { confirmedBy: 'bank-a', countersignedBy: 'vault' }
  return { kind: 'begun', transfer, bankAccounts, cents, way: 'one-shot', ...banks, atMs: 0 }
}

function resultEntry(transfer: string, what: TransferResult['what']): TransferResult {
  return { kind: 'result', transfer, what, atMs: 1 }
}

const entries: readonly Entry[] = [
  begun('t1', 5),
  resultEntry('t1', 'doubt'),
  resultEntry('t1', 'committed'),
  begun('t2', 7),
  resultEntry('t2', 'aborted'),
  begun('t3', 1),
  { kind: 'audited', what: 'committed', cents: 400, atMs: 2 },
  { kind: 'audited', what: 'aborted', atMs: 3 },
  { kind: 'snapshot', what: 'read', cents: 400, atMs: 2 },
  { kind: 'snapshot', what: 'unavailable', atMs: 3 },
]

const confirmed = { transfer: 't1', key: 'x1.1' }
const signed = { transfer: signatureOf('t1'), key: 'x1.2' }

const bank: Books = {
  bank: 'bank-a',
  balances: new Map([
    [0, 95],
    [1, 100],
  ]),
  movements: [{ transfer: 't1', account: 0, cents: -5 }],
  receipts: [confirmed, signed],
  waiting: [],
  ended: [
    { id: 'x1', state: 'committed' },
    { id: 'x2', state: 'aborted' },
  ],
  prepared: [],
  locked: [],
}

const vault: Books = {
  bank: 'vault',
  balances: new Map([
    [0, 100],
    [1, 105],
  ]),
  movements: [{ transfer: 't1', account: 1, cents: 5 }],
  receipts: [signed],
  waiting: [],
  ended: [{ id: 'x1', state: 'committed' }],
  prepared: [],
  locked: [],
}

/** The first request had no reply, so the call was tried again. */
const requests = [confirmed, confirmed]

const sound: Evidence = { books: [bank, vault], entries, requests, openingCents }

function problemsOf(evidence: Evidence): string[] {
  return check(evidence).flatMap(({ what, problems }) => (problems.length === 0 ? [] : [what.replace(/ \(.*/, '')]))
}

test("books that agree with the clients' results have no problem", () => {
  expect(problemsOf(sound)).toEqual([])
})

test('a transfer without a result may be completely applied', () => {
  const moved = (books: Books, cents: number, account: number): Books => ({
    ...books,
    balances: new Map([...books.balances].map(([at, held]) => [at, at === account ? held + cents : held])),
    movements: [...books.movements, { transfer: 't3', account, cents }],
  })
  const called = { transfer: 't3', key: 'x3.1' }
  const signature = { transfer: signatureOf('t3'), key: 'x3.2' }
  const books = [
    { ...moved(bank, -1, 0), receipts: [...bank.receipts, called, signature] },
    { ...moved(vault, 1, 1), receipts: [...vault.receipts, signature] },
  ]
  expect(problemsOf({ ...sound, books, requests: [...requests, called] })).toEqual([])
})

describe('the checker reports a problem if', () => {
  test.each<{ it: string; evidence: Partial<Evidence>; found: string }>([
    {
      it: 'a transfer was reported with both outcomes',
      evidence: { entries: [...entries, resultEntry('t1', 'aborted')] },
      found: 'no transfer was reported with two outcomes',
    },
    {
      it: 'half of a committed transfer is missing',
      evidence: { books: [bank, { ...vault, movements: [] }] },
      found: 'each committed transfer is applied once in all its banks',
    },
    {
      it: 'a committed transfer is applied twice',
      evidence: { books: [{ ...bank, movements: [...bank.movements, ...bank.movements] }, vault] },
      found: 'each committed transfer is applied once in all its banks',
    },
    {
      it: 'a committed transfer moved another sum',
      evidence: { books: [bank, { ...vault, movements: [{ transfer: 't1', account: 1, cents: 6 }] }] },
      found: 'each committed transfer is applied once in all its banks',
    },
    {
      it: 'an aborted transfer is applied',
      evidence: { entries: entries.map((entry) => (entry === entries[2] ? resultEntry('t1', 'aborted') : entry)) },
      found: 'no aborted transfer is applied',
    },
    {
      it: 'a transfer without a result is half applied',
      evidence: {
        books: [{ ...bank, movements: [...bank.movements, { transfer: 't3', account: 0, cents: -1 }] }, vault],
      },
      found: 'each transfer without a result is applied once in all its banks, or in none',
    },
    {
      it: 'a store has a transfer that no client began',
      evidence: {
        books: [{ ...bank, movements: [...bank.movements, { transfer: 't9', account: 0, cents: 0 }] }, vault],
      },
      found: 'there is nothing that no client began',
    },
    {
      it: 'an account has changed without a movement',
      evidence: {
        books: [
          {
            ...bank,
            balances: new Map([
              [0, 96],
              [1, 99],
            ]),
          },
          vault,
        ],
      },
      found: 'each account holds what its movements come to',
    },
    {
      it: 'money has come from nowhere',
      evidence: {
        books: [
          {
            ...bank,
            balances: new Map([
              [0, 95],
              [1, 101],
            ]),
          },
          vault,
        ],
      },
      found: 'the total is what it was',
    },
    {
      it: 'a branch is left prepared',
      evidence: { books: [bank, { ...vault, prepared: ['x3'] }] },
      found: 'no branch is prepared any more',
    },
    {
      it: 'two stores differ about a transaction',
      evidence: { books: [bank, { ...vault, ended: [{ id: 'x1', state: 'aborted' }] }] },
      found: 'all stores agree about each transaction',
    },
    {
      it: 'an ended transaction keeps an account locked',
      evidence: { books: [bank, { ...vault, locked: [1] }] },
      found: 'no account is locked any more',
    },
    {
      it: 'a store holds a branch both prepared and ended',
      evidence: { books: [bank, { ...vault, prepared: ['x1'] }] },
      found: 'all stores agree about each transaction',
    },
    {
      it: 'a call after the commit is lost',
      evidence: { books: [{ ...bank, receipts: [] }, vault], requests: [] },
      found: 'a call after the commit took effect once, and none without the commit',
    },
    {
      it: 'a call after the commit took effect twice',
      evidence: { books: [{ ...bank, receipts: [...bank.receipts, ...bank.receipts] }, vault] },
      found: 'a call after the commit took effect once, and none without the commit',
    },
    {
      it: 'a call of an aborted transfer took effect',
      evidence: { books: [bank, { ...vault, receipts: [{ transfer: 't2', key: 'x2.1' }] }] },
      found: 'a call after the commit took effect once, and none without the commit',
    },
    {
      it: 'an aborted transfer has sent a request',
      evidence: { requests: [...requests, { transfer: 't2', key: 'x2.1' }] },
      found: 'its request to another system was repeated only under its key',
    },
    {
      it: 'a request was repeated under another key',
      evidence: { requests: [...requests, { transfer: 't1', key: 'x1.2' }] },
      found: 'its request to another system was repeated only under its key',
    },
    ...[
      { it: 'a deferred call has written only in its own bank', signatures: [] },
      { it: 'a deferred call has written twice in the bank that it calls', signatures: [signed, signed] },
    ].map(({ it, signatures }) => ({
      it,
      evidence: { books: [bank, { ...vault, receipts: signatures }] },
      found: 'a deferred call that calls another bank took effect once in both',
    })),
    {
      it: 'a deferred call waits',
      evidence: { books: [bank, { ...vault, waiting: ['x1.1'] }] },
      found: 'no deferred call waits any more',
    },
    {
      it: 'an audit read half a transfer',
      evidence: { entries: [...entries, { kind: 'audited', what: 'committed', cents: 395, atMs: 4 }] },
      found: 'every audit saw the whole total',
    },
    {
      it: 'a snapshot showed half a transfer',
      evidence: { entries: [...entries, { kind: 'snapshot', what: 'read', cents: 395, atMs: 4 }] },
      found: 'every snapshot showed the whole total',
    },
    {
      it: 'a snapshot was refused',
      evidence: { entries: [...entries, { kind: 'snapshot', what: 'refused', atMs: 4 }] },
      found: 'no snapshot was refused',
    },
    {
      it: 'a client got a hazard',
      evidence: { entries: [...entries, resultEntry('t3', 'hazard')] },
      found: 'no client got a hazard',
    },
  ])('$it', ({ evidence, found }) => {
    expect(problemsOf({ ...sound, ...evidence })).toContain(found)
  })
})
