import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startNats } from '../../../../infra/servers/nats.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { checkBooks } from '../books.ts'
import { reportRatios } from '../checkout.ts'
import type { Delays } from '../delays/delays.ts'
import { type Figures, System } from '../system.ts'
import { printHeadings, printRows } from '../table.ts'
import { shopStore } from './shop-store.ts'

interface HttpOptions {
  readonly levels: readonly number[]
  readonly measureMs: number
  readonly rounds: number
  readonly warmUp: number
  readonly json: boolean
  readonly delays: Delays | undefined
}

/**
 * Measures the README's example in turns without a transaction, as a saga and with Verdict, and prints the results.
 * @throws Error if a measured order fails, or the books do not balance
 */
export async function benchHttp({ levels, measureMs, rounds, warmUp, json, delays }: HttpOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-bench-')))
  const nats = stack.use(await startNats())
  const systems: (readonly [keyof Rounds, System])[] = []
  for (const name of ['floor', 'saga', 'verdict'] as const) {
    const environment = {
      ...delays?.environment,
      NODE_ENV: 'production',
      VERDICT_NATS_URL: nats.url,
      ORDERS_URL: `http://127.0.0.1:${await freePort()}`,
      STOCK_URL: `http://127.0.0.1:${await freePort()}`,
    }
    const system = await System.start(name, nats, folder, { store: shopStore, environment })
    stack.defer(() => system.stop())
    await delays?.check(system)
    await system.warmUp(warmUp)
    systems.push([name, system])
  }
  if (!json)
    printHeadings('floor: plain HTTP without a transaction. saga: DBOS. verdict: the default options.', shopStore.kind)
  for (const inFlight of levels) {
    const measured: Rounds = { floor: [], saga: [], verdict: [] }
    for (let round = 0; round < rounds; round += 1) {
      for (const [name, system] of round % 2 === 0 ? systems : systems.toReversed()) {
        const figures = await system.measure(inFlight, measureMs)
        if (figures.refused > 0) throw new Error(`${figures.refused} orders of ${name} failed.`)
        measured[name].push(figures)
      }
    }
    printRows(inFlight, new Map(Object.entries(measured)), json)
    for (const other of ['floor', 'saga'] as const)
      reportRatios({ system: 'verdict', inFlight, json }, measured.verdict, measured[other], other)
  }
  for (const [name, system] of systems) await checkBooks(name, system, shopStore)
}

type Rounds = Record<'floor' | 'saga' | 'verdict', Figures[]>
