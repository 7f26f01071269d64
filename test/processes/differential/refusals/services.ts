import { AsyncLocalStorage } from 'node:async_hooks'
import { createServer, type RequestListener } from 'node:http'
import { afterCommit, allowRefusal, connect, isTransactionAborted } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import { type CallContext, defineParticipant, refuse } from '@verdict/participant'
import type { ParticipantContract } from '@verdict/protocol'
import { startInProcess } from '@verdict/testing'
import { listen } from '../../../../packages/http/test/network.ts'
import type { Server } from '../database.ts'
import { type Library, librariesOf, type OpenLibrary, type Session } from '../libraries.ts'
import { TenantHooks } from '../tenant-hooks.ts'
import { allSteps, type Call, type Program, type Service, type Step } from './programs.ts'

/** What a program has done. One that aborts must have no effects. */
export interface Observation {
  readonly outcome: 'committed' | 'aborted'
  /** What the reads and the calls have returned. Empty after an abort. */
  readonly results: readonly string[]
  /** The changed rows, and the `afterCommit` callbacks that have run. */
  readonly effects: readonly string[]
}

/** Runs programs across two services with separate databases, and as one transaction on a third database. */
export interface RefusalServices {
  acrossServices(program: Program): Promise<Observation & { readonly cause?: string }>
  onOneDatabase(program: Program): Promise<Observation>
}

/** The ways in which the two kinds of run differ. */
interface Runner {
  readonly library: Library
  readonly session: Session
  call(call: Call): Promise<boolean>
  afterCommit(effect: string): void
}

const rolledBack = new Error('The program rolls back.')

const cellOf = (service: Service): number => (service === 'wallet' ? 0 : 1)

async function runSteps(service: Service, steps: readonly Step[], runner: Runner, results: string[]): Promise<void> {
  const { library, session } = runner
  for (const step of steps) {
    const { id } = step
    if (step.kind === 'call') results.push(`${id}: ${await runner.call(step)}`)
    else if (step.kind === 'afterCommit') runner.afterCommit(`callback ${id}`)
    else if (step.kind === 'note') await session.query(`insert into note values (${id})`)
    else if (step.kind === 'add') await session.query(`update cell set v = v + ${id} where id = ${cellOf(service)}`)
    else if (step.kind === 'book') await session.query(`select book(${id})`)
    else if (step.kind === 'sql') await session.query(step.text)
    else if (step.kind === 'duplicate') await session.query('insert into cell values (2, 0)').then(undefined, () => 0)
    else if ('steps' in step) {
      const work = async (inner: Session): Promise<void> => {
        await runSteps(service, step.steps, { ...runner, session: inner }, results)
        if (step.kind === 'rollback') throw rolledBack
      }
      await session.transaction(work).catch((error: unknown) => error === rolledBack || Promise.reject(error))
    } else {
      const [row] = library.rowsOf(await session.query(`select v from cell where id = ${cellOf(service)}`))
      results.push(`${id}: ${String(row?.['v'])}`)
    }
  }
}

export async function startServices(
  running: AsyncDisposableStack,
  server: Server,
  open: OpenLibrary,
): Promise<RefusalServices> {
  const isPostgres = server.name === 'postgres'
  const openDatabase = async (openLibrary: OpenLibrary) => {
    const database = running.adopt(await server.createDatabase('read committed'), (one) => one.close())
    const library = await openLibrary({ url: database.url, isPostgres, hooks: new TenantHooks(isPostgres) })
    return { database, library: running.adopt(library, async (one) => void (await one.end())) }
  }
  const plain = await openDatabase(librariesOf(server.name)[isPostgres ? 'pg' : 'mysql2'] as OpenLibrary)
  const stores = { wallet: await openDatabase(open), bank: await openDatabase(open) }
  const inProcess = running.use(await startInProcess())
  const urls = { wallet: await listen(running, createServer()), bank: await listen(running, createServer()) }
  let state = { steps: [] as Step[], results: [] as string[], callbacks: [] as string[] }

  /** Returns whether the call was accepted. */
  function send(from: Pick<CallContext, 'on'>, { id, to, isHttp, isAllowed }: Call): Promise<boolean> {
    const request = async (): Promise<boolean> => {
      if (isHttp) return (await fetch(`${urls[to]}/${id}`, { method: 'POST' })).ok
      const { run } = from.on<ParticipantContract>(to)
      return await Promise.resolve(run?.(id)).then(
        Boolean,
        (error) => error.code !== 'declined' && Promise.reject(error),
      )
    }
    return isAllowed ? allowRefusal([402, 'declined'], request) : request()
  }

  for (const name of ['wallet', 'bank'] as const) {
    const { library } = stores[name]
    const contexts = new AsyncLocalStorage<CallContext>()
    async function run(id: number): Promise<true> {
      const call = state.steps.find((step) => step.id === id) as Call
      const runner: Runner = {
        library,
        session: library.pool,
        call: (next) => send(contexts.getStore() as CallContext, next),
        afterCommit: (effect) => afterCommit(() => state.callbacks.push(effect)),
      }
      await runSteps(name, call.steps, runner, state.results)
      if (call.refuses) throw refuse('declined')
      return true
    }
    const route: RequestListener = (request, response) =>
      void run(Number(request.url?.slice(1))).then(
        () => response.end(),
        (error) => response.writeHead(error.code === 'declined' ? 402 : 500).end(),
      )
    const participant = defineParticipant({
      name,
      resource: library.join({ capacity: 2 }),
      callers: ['shop', 'wallet'],
      operations: { run },
      http: { server: route, routes: ['POST /*'] },
      around: ({ context }, proceed) => contexts.run(context as CallContext, proceed),
    })
    running.use(await participant.serve({ onEvent() {} }))
  }
  joinHttp(urls)
  running.defer(() => joinHttp({ wallet: [], bank: [] }))
  const verdict = running.use(await connect({ owner: 'shop' }))

  return {
    async acrossServices({ calls, isSerializable }) {
      state = { steps: allSteps(calls), results: [], callbacks: [] }
      const { results, callbacks } = state
      const options = {
        budgetMs: 30_000,
        wait: 'applied',
        ...(isSerializable && { isolationLevel: 'serializable' as const }),
      } as const
      const error = await verdict
        .transaction(async (tx) => {
          for (const call of calls) results.push(`${call.id}: ${await send(tx, call)}`)
        }, options)
        .then(
          () => undefined,
          (thrown: unknown) => (isTransactionAborted(thrown) ? thrown : Promise.reject(thrown)),
        )
      await inProcess.idle()
      const changes = await Promise.all(Object.values(stores).map(({ database }) => database.takeChanges()))
      const effects = [...changes.flat(), ...callbacks].sort()
      return error
        ? { outcome: 'aborted', results: [], effects, cause: error.message }
        : { outcome: 'committed', results, effects }
    },

    async onOneDatabase({ calls }) {
      const results: string[] = []
      const callbacks: string[] = []
      let isDoomed = false
      async function call(session: Session, { to, steps, refuses, isAllowed }: Call): Promise<boolean> {
        const before = callbacks.length
        const work = async (inner: Session): Promise<void> => {
          const runner = { library: plain.library, session: inner, call: (next: Call) => call(inner, next) }
          await runSteps(to, steps, { ...runner, afterCommit: (effect) => callbacks.push(effect) }, results)
          if (!refuses) return
          isDoomed ||= !isAllowed
          callbacks.length = before
          throw rolledBack
        }
        await session.transaction(work).catch((error: unknown) => error === rolledBack || Promise.reject(error))
        return !refuses
      }
      await plain.library.pool.transaction(async (session) => {
        for (const one of calls) results.push(`${one.id}: ${await call(session, one)}`)
      })
      const effects = [...(await plain.database.takeChanges()), ...callbacks].sort()
      return isDoomed ? { outcome: 'aborted', results: [], effects: [] } : { outcome: 'committed', results, effects }
    },
  }
}
