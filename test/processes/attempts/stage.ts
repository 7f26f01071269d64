// The service `market` runs deferred calls on the store under test. They call `ledger`, and `shop` defers them.
import { AsyncLocalStorage } from 'node:async_hooks'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { type Contract, inTransaction } from '@verdict/client'
import type { CallContext, DeferredCallContext, FoundCall, ResourceFacts } from '@verdict/participant'
import { type CallKey, type CallRefusal, decodePacket, type Message } from '@verdict/protocol'
import type { Bus } from '@verdict/runtime'
import { type InProcess, startInProcess } from '@verdict/testing'
import { type RunningService, type ServiceOptions, startService } from 'verdict'
import { until } from '../../../infra/servers/until.ts'
import { listen } from '../../../packages/http/test/network.ts'
import { type CreateStore, memoryStore, type Store } from './stores.ts'

export type Context = DeferredCallContext & CallContext

/** Code that runs as an operation. Each deferred call has its own `name`, which is also that of its counters. */
export type Work = (name: string, context: Context) => unknown

/** The input of an operation, which says what code it runs. */
interface Step {
  readonly name: string
  readonly index: number
}

/** The operations of `market` differ only in their options. */
const outbox = {
  run: { attempts: 2 },
  once: { attempts: 1 },
  brief: { attempts: 12, budgetMs: 700 },
  long: { attempts: 2, budgetMs: 86_400_000 },
}

export type Service = Contract<Record<keyof typeof outbox, (step: Step) => unknown>>
type Services = Record<'market' | 'ledger' | 'absent', Service>

export interface Job {
  readonly name: string
  runs: number
  key?: CallKey
  refusal?: CallRefusal | undefined
}

/** What has become of a deferred call. `market` and `ledger` are its counters in these services. */
export interface Ending {
  readonly state: 'done' | 'failed' | 'compensated'
  readonly code?: string | undefined
  readonly message?: string | undefined
  readonly runs: number
  readonly market: number
  readonly ledger: number
}

export interface DeferOptions {
  readonly operation?: keyof typeof outbox
  /** The work of the compensation. */
  readonly undo?: Work
}

export interface StageOptions extends Pick<ServiceOptions, 'isolationLevel' | 'waitForCommits' | 'settings'> {
  /** Changes what the resource of `market` reports at its start. */
  readonly facts?: (facts: ResourceFacts) => ResourceFacts
  /** Runs every minute in `market`, and once at the start. */
  readonly scheduled?: Work
}

/** `market` sends it as its metadata. */
export const tenant: AsyncLocalStorage<string> = new AsyncLocalStorage()

const hourMs = 3_600_000
let jobs = 0

export class Stage {
  readonly ledger: Store = memoryStore()
  readonly store: Store
  /** The errors that `market` has logged. */
  readonly errors: string[] = []
  /** The paths of the requests that have arrived over the network. */
  readonly network: string[] = []
  /** Whether a message between the services and the coordinator is lost. */
  isLost: ((message: Message) => boolean) | undefined
  verdict!: InProcess
  market!: RunningService<Services>
  shop!: RunningService<Services>
  facts!: ResourceFacts
  readonly urls = { ledger: '', market: '', undeclared: '' }
  readonly #steps: Work[] = []

  private constructor(store: Store) {
    this.store = store
  }

  static async start(end: AsyncDisposableStack, create: CreateStore, options: StageOptions = {}): Promise<Stage> {
    const stage = new Stage(create(end))
    await stage.#start(end, options)
    return stage
  }

  async #start(end: AsyncDisposableStack, { facts = (same) => same, scheduled, ...options }: StageOptions) {
    this.verdict = end.use(await startInProcess())
    this.#loseMessages(this.verdict.world.bus)
    const route = (request: IncomingMessage, response: ServerResponse): void => void this.#route(request, response)
    const servers = { ledger: createServer(route), market: createServer(route), undeclared: createServer(route) }
    for (const name of ['ledger', 'market', 'undeclared'] as const) this.urls[name] = await listen(end, servers[name])
    const run = (step: Step, context: object): unknown => this.#steps[step.index]?.(step.name, context as Context)
    const common = {
      callers: ['shop', 'market', 'ledger'],
      routes: ['* /steps/:index/:name'],
      calls: { ledger: this.urls.ledger, market: this.urls.market },
      signals: [],
      settings: { lockTimeoutMs: 20_000 }, // so only the detector ends a deadlock
      onEvent: () => undefined,
    }
    const ledger = { name: 'ledger', database: this.ledger.resource, http: servers.ledger, operations: { run } }
    end.use(await startService({ ...common, ...ledger }))
    changeFacts(this.store, (found) => (this.facts = facts(scheduled ? withMissedRun(found) : found)))
    const tick = (_: undefined, context: object): unknown => scheduled?.('scheduled', context as Context)
    const market = end.use(
      await startService({
        ...common,
        name: 'market',
        database: this.store.resource,
        http: servers.market,
        operations: { run, once: run, brief: run, long: run, tick },
        outbox,
        ...(scheduled && { schedules: { tick: '* * * * *' } }),
        metadata: () => ({ tenant: tenant.getStore() }),
        onEvent: (event) => void (event.kind === 'failed' && this.errors.push(String(event.error))),
        ...options,
      }),
    )
    this.market = market as unknown as RunningService<Services>
    this.shop = end.use(await startService<Services>({ name: 'shop', signals: [] }))
    end.defer(() => {
      this.isLost = undefined
    })
  }

  /** Returns the input with which an operation runs this code. */
  step(name: string, work: Work): Step {
    return { name, index: this.#steps.push(work) - 1 }
  }

  /** Returns the URL of a route that runs this code. A number that it returns is the status. */
  url(server: keyof Stage['urls'], name: string, work: (name: string) => unknown): string {
    return `${this.urls[server]}/steps/${this.step(name, work).index}/${name}`
  }

  newName(): string {
    jobs += 1
    return `job-${jobs}`
  }

  /** Defers a call with a compensation. Each attempt first adds 1 to the call's counter in `market`. */
  async defer(work: Work, { operation = 'run', undo }: DeferOptions = {}): Promise<Job> {
    const job: Job = { name: this.newName(), runs: 0 }
    const step = this.step(job.name, async (name, context) => {
      job.runs += 1
      job.key = context.key as CallKey
      await this.store.add(name)
      await work(name, context)
    })
    const compensation = this.step(job.name, async (name, context) => {
      job.refusal = context.refusal
      await undo?.(name, context)
    })
    const otherwise = this.shop.call('market').run(compensation)
    await this.shop.transaction((tx) => tx.after('market', { otherwise })[operation](step), { budgetMs: 30_000 })
    return job
  }

  async find({ key }: Job): Promise<FoundCall | undefined> {
    return key && (await this.facts.calls?.find(key))
  }

  /** Skips the pauses between attempts, until the call and what it has deferred have ended. */
  async ending(job: Job): Promise<Ending> {
    await until(async () => {
      await this.skipPauses()
      return job.runs > 0 && (await this.find(job))?.state !== 'waiting'
    })
    await this.skipPauses()
    const { name, runs, refusal } = job
    const found = await this.find(job)
    const counts = { runs, market: await this.store.value(name), ledger: await this.ledger.value(name) }
    if (refusal !== undefined) return { state: 'compensated', code: refusal.code, ...counts }
    if (found === undefined) return { state: 'done', ...counts }
    return { state: 'failed', code: found.code, message: found.reason, ...counts }
  }

  async run(work: Work, options?: DeferOptions): Promise<Ending> {
    return await this.ending(await this.defer(work, options))
  }

  skipPauses(): Promise<void> {
    return this.verdict.idle({ upTo: new Date(Date.now() + hourMs) })
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    await text(request)
    const [, , index, name = ''] = String(request.url).split('/')
    if (!inTransaction()) {
      this.network.push(name)
      response.end('network')
      return
    }
    const value = await this.#steps[Number(index)]?.(name, {} as Context)
    if (typeof value === 'number' && value >= 400) response.statusCode = value
    response.end(String(value))
  }

  #loseMessages(bus: Bus): void {
    const publish = bus.publish.bind(bus)
    bus.publish = (subject, payload, options) => {
      if (!this.isLost?.(decodePacket(payload).message)) publish(subject, payload, options)
    }
  }
}

/** Dates the first row of a schedule back, and lets the instance read it again, so that a run is due at once. */
function withMissedRun(facts: ResourceFacts): ResourceFacts {
  const { schedules } = facts
  if (schedules === undefined) return facts
  const move: typeof schedules.move = async (change) => {
    if (change.from !== undefined) return await schedules.move(change)
    await schedules.move({ ...change, to: { ...change.to, lastMs: change.to.lastMs - 60_000 } })
    return false
  }
  return { ...facts, schedules: { ...schedules, read: (group) => schedules.read(group), move } }
}

function changeFacts({ resource }: Store, change: (facts: ResourceFacts) => ResourceFacts): void {
  const start = resource.start.bind(resource)
  resource.start = async (context) => change(await start(context))
}
