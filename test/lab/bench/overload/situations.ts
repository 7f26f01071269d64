import { setTimeout as sleep } from 'node:timers/promises'
import { childrenOf } from '../common/machine.ts'
import { startClock, successRate, summary, type Visit } from './customers.ts'
import type { Job, JobResult, Shop, Variant } from './shop.ts'

/** One measurement of one variant. */
export interface Turn {
  readonly title: string
  readonly shop: Shop
  readonly variant: Variant
  /** Multiplies the durations, and the sizes of jobs. */
  readonly scale: number
}

const bystanderRate = 5

type Streams = Readonly<Record<string, Promise<readonly Visit[]>>>

/** The start and the end of the seconds that count. Verdict's queue begins to refuse only after about 9 s. */
function windowOf({ variant, scale }: Turn): readonly [number, number] {
  if (variant === 'plain') return [2 * scale, 6 * scale]
  return variant === 'limit' ? [2 * scale, 12 * scale] : [14 * scale, 24 * scale]
}

function bystanders({ shop }: Turn, seconds: number): Streams {
  return {
    reviews: shop.bystanders.arrive(bystanderRate, seconds, { request: 'POST /reviews' }),
    page: shop.bystanders.arrive(bystanderRate, seconds, { request: 'GET /page' }),
  }
}

async function report({ title }: Turn, streams: Streams, from: number, to: number): Promise<void> {
  for (const [name, visits] of Object.entries(streams))
    console.log(`${title}, ${name}: ${summary(await visits, from, to)}`)
}

function signal(pids: readonly (number | undefined)[], name: NodeJS.Signals): void {
  for (const pid of pids)
    try {
      if (pid !== undefined) process.kill(pid, name)
    } catch {
      // A database session has ended meanwhile.
    }
}

/** Returns the commits per second. */
export async function load(turn: Turn, rate: number): Promise<number> {
  const [from, to] = windowOf(turn)
  await turn.shop.customers.connect(rate * from)
  const orders = turn.shop.customers.arrive(rate, to)
  await report(turn, { orders, ...bystanders(turn, to) }, from, to)
  return successRate(await orders, from, to)
}

/** The rate includes the reviews, which cost as much as orders. */
export async function pause(turn: Turn, rate: number): Promise<void> {
  const { title, shop, variant, scale } = turn
  const [from, seconds] = [5 * scale, Math.ceil((variant === 'plain' ? 5 : 30) * scale)]
  await shop.customers.connect(2_500 * scale)
  const orders = shop.customers.arrive(Math.max(1, rate - bystanderRate), from + seconds, {
    tries: 4,
    patienceMs: 2_000,
  })
  const streams = { orders, ...bystanders(turn, from + seconds) }
  await sleep(1_000 * scale)
  signal([shop.stock.pid], 'SIGSTOP')
  await sleep(4_000 * scale)
  signal([shop.stock.pid], 'SIGCONT')
  await report(turn, streams, from, from + seconds)
  const bySecond = Map.groupBy(await orders, ({ arrived }) => Math.floor(arrived - from))
  const isNormal = (visits: readonly Visit[] = []): boolean =>
    visits.filter(({ arrived, ended, code }) => code === 'ok' && ended - arrived < 1).length >= 0.95 * visits.length
  let second = seconds
  while (second > 0 && isNormal(bySecond.get(second - 1))) second -= 1
  console.log(`${title}: ${second === seconds ? 'not normal' : 'normal'} after ${second} s`)
}

export async function slow(turn: Turn): Promise<void> {
  const { stock } = turn.shop
  await stock.ask({ kind: 'set', settings: { sleepMs: 4_000 * turn.scale } })
  await duringFault(turn, () => stock.ask({ kind: 'set', settings: {} }))
}

export async function hang(turn: Turn): Promise<void> {
  const { pid } = turn.shop.stockServer
  if (pid === undefined) throw new Error('The database of stock has ended.')
  signal([pid], 'SIGSTOP')
  const sessions = childrenOf(pid, 'postgres')
  signal(sessions, 'SIGSTOP')
  await duringFault(turn, () => signal([...sessions, pid], 'SIGCONT'))
}

/** The fault lasts until the last bystander has a response, so that the repair helps none of them. */
async function duringFault(turn: Turn, repair: () => unknown): Promise<void> {
  const { customers } = turn.shop
  const [from, to] = windowOf(turn)
  const streams = { orders: customers.arrive(32, to), gifts: customers.arrive(8, to, { request: 'POST /gifts' }) }
  await report(turn, bystanders(turn, to), 2 * turn.scale, to)
  await repair()
  await report(turn, streams, from, to)
}

export async function sale(turn: Turn, rate: number): Promise<void> {
  const { customers } = turn.shop
  const [from, to] = windowOf(turn)
  await customers.connect(rate * from)
  const streams = { 'hot item': customers.arrive(rate, to, { sku: 0 }), 'other items': customers.arrive(rate / 10, to) }
  await report(turn, { ...streams, ...bystanders(turn, to) }, from, to)
}

export function connections(turn: Turn): Promise<void> {
  return runJob(turn, { count: 60 }, Math.ceil(5 * turn.scale))
}

export function batch(turn: Turn): Promise<void> {
  return runJob(turn, { count: Math.ceil(5_000 * turn.scale), options: { budgetMs: 120_000 } })
}

export function retry(turn: Turn): Promise<void> {
  return runJob(turn, { count: Math.ceil(1_200 * turn.scale), options: { budgetMs: 120_000 }, tries: 50 })
}

async function runJob({ title, shop }: Turn, job: Job, rounds = 1): Promise<void> {
  const clock = startClock()
  const results: JobResult[] = []
  while (results.length < rounds) results.push(await shop.orders[0].ask<JobResult>({ kind: 'job', job }))
  const codes = results.flatMap((result) => result.codes)
  const counts = [...Map.groupBy(codes, String)].map(([code, { length }]) => `${length} ${code}`).join(', ')
  const blockedMs = Math.round(Math.max(...results.map((result) => result.blockedMs)))
  console.log(`${title}: ${counts} in ${clock().toFixed(1)} s, event loop blocked for up to ${blockedMs} ms`)
}
