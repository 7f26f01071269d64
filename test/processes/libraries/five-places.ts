import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { connect, type Transaction, type TransactionAborted } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import { defineParticipant, type ParticipantEvent, type Resource } from '@verdict/participant'
import { describeError } from '@verdict/protocol'
import type { After } from '@verdict/protocol/internal'
import { memoryResource, startInProcess } from '@verdict/testing'

// Runs the same code in every kind of branch, so that a guard cannot exist for only some of them.

/** The kinds of branch. The caller's own service is reached in two ways, which take different paths in the client. */
export const places = ['callback', 'operation', 'own operation', 'tx.local', 'route', 'job'] as const

export type Place = (typeof places)[number]

/** What the code under test gets in every place. */
export interface PlaceContext {
  /** Defers a call, which `Result.deferred` counts once it has run. */
  readonly defer: () => void
}

type Code = (context: PlaceContext) => unknown

interface RunOptions {
  /** Rolls the work back after the code has returned. */
  readonly aborts?: boolean
  /**
   * Is awaited when another branch votes, so before the outcome. A job has no other branch, and calls it after its
   * outcome.
   */
  readonly atVote?: () => unknown
  /** For the place `own operation`: wraps the call in the transaction callback. */
  readonly aroundCall?: (call: () => Promise<unknown>) => Promise<unknown>
}

export interface Result {
  /** `committed`, or the message that says why the work was rolled back. */
  readonly outcome: string
  /** How many calls of `defer` have run. */
  readonly deferred: number
  /** Set if a job has failed, and Verdict would retry it. */
  readonly isRetried?: true
}

export interface Places extends AsyncDisposable {
  /**
   * Runs code in one place, and resolves when the outcome is applied everywhere. Only the first attempt of a job runs
   * the code. Only one run can be in progress.
   */
  readonly run: (place: Place, code: Code, options?: RunOptions) => Promise<Result>
}

const declined = 'The work is declined.'

/** Starts Verdict in this process, with a service `shop` on a resource that was made from a pool or an ORM instance. */
export async function startPlaces(resource: Resource<object>): Promise<Places> {
  await using stack = new AsyncDisposableStack()
  const verdict = stack.use(await startInProcess())
  const { world } = verdict
  const client = stack.use(await connect({ world, owner: 'test' }))
  let current: {
    readonly code: Code
    readonly options: RunOptions
    deferred: number
    jobError?: string
    isRetried?: true
  }

  const runCode = async ({ after }: { readonly after: After }): Promise<void> =>
    void (await current.code({ defer: () => after<Counting>('shop').count() }))
  const server = createServer((_, response) => {
    runCode({ after: (name, options) => afterOfRoute(name, options) }).then(
      () => response.end(),
      (error: unknown) => response.writeHead(500).end(describeError(error)),
    )
  })
  let afterOfRoute: After
  const shop = defineParticipant({
    name: 'shop',
    resource,
    callers: ['test', 'shop'],
    http: { server, routes: ['POST /run'] },
    around({ context }, run) {
      afterOfRoute = context.after
      return run()
    },
    operations: {
      run: (_: undefined, context) => runCode(context),
      async job(_: undefined, context) {
        if (context.attempt !== 1) return
        await runCode(context)
        if (current.options.aborts) throw new Error(declined)
      },
      count() {
        current.deferred += 1
      },
    },
  })
  const onEvent = (event: ParticipantEvent): void => {
    if (event.kind !== 'failed' || event.call === undefined) return
    current.jobError ??= describeError(event.error)
    if (event.retryInMs !== undefined) current.isRetried = true
  }
  stack.use(await shop.serve({ world, onEvent }))
  const other = defineParticipant({
    name: 'other',
    resource: withVote(async () => {
      await current.options.atVote?.()
      return current.options.aborts !== true
    }),
    operations: { write: (_: undefined, { table }) => table.add('rows', 1) },
  })
  stack.use(await other.serve({ world, onEvent: () => undefined }))
  await once(stack.use(server.listen(0, '127.0.0.1')), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  joinHttp({ shop: url })

  const enter: Readonly<Record<Exclude<Place, 'job'>, (tx: Transaction) => Promise<unknown>>> = {
    callback: (tx) => runCode({ after: (name, options) => tx.after(name, options) }),
    operation: (tx) => tx.on<typeof shop>('shop').run(),
    async 'own operation'(tx) {
      await tx.local(shop, () => undefined) // opens the caller's own branch
      const call = (): Promise<unknown> => tx.on<typeof shop>('shop').run()
      await (current.options.aroundCall?.(call) ?? call())
    },
    'tx.local': (tx) => tx.local(shop, runCode),
    async route() {
      const response = await fetch(`${url}/run`, { method: 'POST' })
      if (!response.ok) throw new Error(await response.text())
    },
  }

  async function outcomeIn(place: Place): Promise<string> {
    if (place === 'job') {
      await client.transaction((tx) => tx.after<typeof shop>('shop').job())
      await verdict.idle()
      await current.options.atVote?.()
      return current.jobError ?? 'committed'
    }
    const transaction = client.transaction(async (tx) => {
      await enter[place](tx)
      await tx.on<typeof other>('other').write()
    })
    return await transaction.then(
      () => 'committed',
      ({ reason, cause }: TransactionAborted) => `${reason.message} ${cause ? describeError(cause) : ''}`,
    )
  }

  const started = stack.move()
  return {
    async run(place, code, options = {}) {
      current = { code, options, deferred: 0 }
      const outcome = await outcomeIn(place)
      await verdict.idle()
      return { outcome, deferred: current.deferred, ...(current.isRetried && { isRetried: true }) }
    },
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}

const counting = defineParticipant({ name: 'shop', resource: memoryResource(), operations: { count: () => undefined } })
type Counting = typeof counting

/** A resource in memory whose branches commit only if `vote` resolves to true. */
export function withVote(vote: () => Promise<boolean>): ReturnType<typeof memoryResource> {
  const resource = memoryResource()
  const open = resource.open.bind(resource)
  resource.open = async (options) => {
    const branch = await open(options)
    const refuse = async () => {
      await branch.rollback()
      return { kind: 'refused', reason: { code: 'declined', message: declined, retryable: false } } as const
    }
    return {
      session: branch.session,
      prepare: async (note) => ((await vote()) ? branch.prepare(note) : refuse()),
      commit: async (note) => ((await vote()) ? branch.commit(note) : refuse()),
      rollback: () => branch.rollback(),
    }
  }
  return resource
}
