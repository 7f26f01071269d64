import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as turn } from 'node:timers/promises'
import { afterCommit, outside, type Transaction } from '@verdict/client'
import { currentSession, defineParticipant } from '@verdict/participant'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { startInProcess } from '../src/in-process.ts'
import { AmbientStore } from './ambient-store.ts'

/** Called by the code under test while it runs. */
let inside: () => Promise<void>

let isVoting = false

const store = new AmbientStore()
const write = async (): Promise<void> => {
  await store.add('rows')
  await inside()
}
const shop = defineParticipant({ name: 'shop', resource: store.resource, operations: { write } })
const other = new AmbientStore()
const stock = defineParticipant({
  name: 'stock',
  resource: other.resource,
  operations: { write: () => other.add('rows') },
})

type Tx = Transaction<{ shop: typeof shop; stock: typeof stock }>
let verdict: Awaited<ReturnType<typeof start>>
const start = () => startInProcess({ participants: { shop, stock } })
beforeAll(async () => {
  collectWarnings()
  vi.spyOn(process.stderr, 'write').mockReturnValue(true) // the participant logs each late query
  verdict = await start()
})
afterAll(async () => {
  await verdict.stop()
  vi.restoreAllMocks()
})

const kinds = {
  callback: write,
  operation: (tx: Tx) => tx.on('shop').write(),
  local: (tx: Tx) => tx.local(shop, write),
  outside: () => outside(inside),
}

/** Each action returns its outcome. If it throws, the outcome is the code of the error. */
const actions: readonly ((tx: Tx) => Promise<string> | string)[] = [
  async function query() {
    store.alone.length = 0
    const written = store.add('probe')
    if (isVoting && (await Promise.race([written, turn('held')])) === 'held') return 'held'
    await written
    return store.alone.splice(0).length === 0 ? 'joins' : 'alone'
  },
  function callback() {
    let hasRun = false
    afterCommit(() => {
      hasRun = true
    })
    return hasRun ? 'at once' : 'queued'
  },
  async function transaction() {
    await verdict.client.transaction(() => undefined)
    return 'begins'
  },
  async function call(tx) {
    await tx.on('stock').write()
    return 'joins'
  },
  function session() {
    currentSession(store.resource)
    return 'available'
  },
]

/** `returned`: the code has returned, and the branches vote. */
type Moment = 'running' | 'returned' | 'committed' | 'aborted'

/** Runs a transaction, and the action in the asynchronous context of one kind of code in it. */
async function answerOf(kind: keyof typeof kinds, moment: Moment, action: (typeof actions)[number]): Promise<string> {
  let tx: Tx
  let here: ReturnType<typeof AsyncLocalStorage.snapshot>
  let answer = 'not tried'
  const tryAt = async (now: Moment): Promise<void> => {
    if (now !== moment) return
    isVoting = now === 'returned'
    answer = await here(async () => await action(tx)).catch((error: { readonly code: string }) => error.code)
  }
  inside = () => {
    here = AsyncLocalStorage.snapshot()
    return tryAt('running')
  }
  other.on.ending = () => tryAt('returned')
  const ended = verdict.client.transaction(async (given) => {
    tx = given
    await kinds[kind](tx)
    await tx.on('stock').write()
    if (moment === 'aborted') tx.abort()
  })
  const outcome = await ended.then(
    () => 'committed' as const,
    () => 'aborted' as const,
  )
  await verdict.idle()
  await tryAt(outcome)
  return answer
}

// The columns: a query, afterCommit, a new transaction, a call by the old `tx`, currentSession.
test.each<[keyof typeof kinds, Moment, string]>([
  ['callback', 'running', 'joins, queued, nested-transaction, joins, no-session'],
  ['callback', 'returned', 'held, queued, begins, transaction-over, no-session'],
  ['callback', 'committed', 'alone, at once, begins, transaction-over, no-session'],
  ['callback', 'aborted', 'transaction-aborted, queued, begins, transaction-aborted, no-session'],
  ['operation', 'running', 'joins, queued, nested-call, nested-call, available'],
  ['operation', 'returned', 'held, queued, begins, transaction-over, no-session'],
  ['operation', 'committed', 'alone, at once, begins, transaction-over, no-session'],
  ['operation', 'aborted', 'unawaited-work, queued, begins, transaction-aborted, no-session'],
  ['local', 'running', 'joins, queued, nested-call, joins, available'],
  ['local', 'returned', 'held, queued, begins, transaction-over, no-session'],
  ['local', 'committed', 'alone, at once, begins, transaction-over, no-session'],
  ['local', 'aborted', 'unawaited-work, queued, begins, transaction-aborted, no-session'],
  ['outside', 'running', 'alone, at once, begins, joins, no-session'],
  ['outside', 'aborted', 'alone, at once, begins, transaction-aborted, no-session'],
])('code of kind %s, when its transaction is %s, gets: %s', async (kind, moment, expected) => {
  const answers: string[] = []
  for (const action of actions) answers.push(await answerOf(kind, moment, action))
  expect(answers.join(', ')).toBe(expected)
})
