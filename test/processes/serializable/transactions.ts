// The random transactions of a history.
import { isTransactionAborted, type Transaction, type TransactionOptions } from '@verdict/client'
import type { Observed, Step } from './checker.ts'
import type { Caller, Peer } from './list-services.ts'
import { type Inner, innerTransactions, loadList, parseList, type Request, runRequest } from './lists.ts'
import { pick, type Random } from './random.ts'

interface List {
  readonly service: string
  readonly id: number
}

interface PlannedStep extends List, Omit<Request, 'item'> {
  readonly appends: boolean
}

/** What each attempt of a transaction does. */
export interface Plan {
  /**
   * The reads whose results outlive the attempt, as in the DataLoader of a request. They come first, because Verdict
   * excuses a skipped read after a fresh one that has changed. Each is in another service, so that none can stand in
   * for another.
   */
  readonly cached: readonly List[]
  readonly steps: readonly PlannedStep[]
  readonly throws: boolean
}

export interface Result extends Observed {
  /** Whether its last attempt has taken a list from the cache. */
  readonly hasUsedCache?: boolean
  /** Whether Verdict has refused a retry because of a cache. The outcome is `aborted` then. */
  readonly isRetryRefused?: boolean
}

const refusal = new Error('The callback throws on purpose.')
const inners = Object.keys(innerTransactions) as Inner[]

export function planTransaction(random: Random, services: readonly string[], pickList: () => number): Plan {
  const kind = pick(['writes', 'writes', 'writes', 'reads', 'throws'], random)
  const planStep = (): PlannedStep => {
    const service = pick(services, random)
    const step = { service, id: pickList(), appends: kind === 'writes' && random(2) === 0 }
    if (service === 'lmdb' || random(2) === 0) return step
    return { ...step, inner: pick(inners, random), repeats: random(2) === 0 }
  }
  const cachedServices = services.filter((service) => service !== 'lmdb' && random(3) === 0)
  return {
    cached: cachedServices.map((service) => ({ service, id: pickList() })),
    steps: Array.from({ length: 2 + random(3) }, planStep),
    throws: kind === 'throws',
  }
}

/** Runs a plan. Each attempt appends other items, so that those of a lost attempt can be recognized. */
export async function runTransaction(
  caller: Caller,
  plan: Plan,
  newItem: () => number,
  options: TransactionOptions,
): Promise<Result> {
  const cache = new Map<List, string>()
  const items: number[] = []
  let last = { steps: [] as Step[], hasUsedCache: false }
  const callback = async (tx: Transaction): Promise<void> => {
    const steps: Step[] = []
    last = { steps, hasUsedCache: cache.size > 0 }
    const loaded = new Map<List, string>()
    for (const list of plan.cached) {
      const content = cache.get(list) ?? (await load(caller, list))
      loaded.set(list, content)
      steps.push(stepOf(list.service, list, content))
    }
    for (const { service, appends, ...rest } of plan.steps) {
      const request: Request = appends ? { ...rest, item: newItem() } : rest
      if (request.item !== undefined) items.push(request.item)
      steps.push(stepOf(service, request, await send(caller, tx, service, request)))
      // If an attempt ends directly after a read, any new read of its retry may stand in for it.
      for (const [list, content] of loaded) cache.set(list, content)
    }
    if (plan.throws) throw refusal
  }
  const ending = await caller.verdict.transaction(callback, options).then(() => committed, endingOf)
  const undone = items.filter((item) => !last.steps.some(({ appended }) => appended === item))
  return { ...ending, ...last, undone }
}

type Ending = Pick<Result, 'outcome' | 'isRetryRefused'>

const committed: Ending = { outcome: 'committed' }

function endingOf(error: unknown): Ending {
  if (!isTransactionAborted(error)) return { outcome: 'unknown' }
  if (error.cause === refusal) return { outcome: 'refused' }
  return { outcome: 'aborted', isRetryRefused: error.retryable && /cache.* inside the callback/.test(`${error.stack}`) }
}

function ownDatabase({ name, database }: Caller, service: string): Caller['database'] {
  return service === name ? database : undefined
}

function send(caller: Caller, tx: Transaction, service: string, request: Request): Promise<string> {
  const database = ownDatabase(caller, service)
  return database === undefined ? tx.on<Peer>(service).step(request) : runRequest(database, request)
}

async function load(caller: Caller, { service, id }: List): Promise<string> {
  const database = ownDatabase(caller, service)
  if (database !== undefined) return await loadList(database, id)
  const response = await fetch(`${caller.calls[service]}/lists/${id}`)
  const body = await response.text()
  if (!response.ok) throw new Error(body)
  return body
}

export function stepOf(service: string, { id, item, inner }: Request, list: string): Step {
  const isKept = item !== undefined && (inner === undefined || innerTransactions[inner].keepsWrites)
  return { key: `${service}/${id}`, seen: parseList(list), ...(isKept && { appended: item }) }
}
