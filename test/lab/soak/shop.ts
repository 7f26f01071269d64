import { once } from 'node:events'
import { mkdirSync, statSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { open } from 'lmdb'
import pg from 'pg'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../infra/servers/process.ts'
import { startCoordinators } from '../bench/common/coordinators.ts'
import { Generator } from '../bench/common/generator-process.ts'
import { openAccounts } from '../bench/transfer/bank.ts'
import { memoryOf } from './memory.ts'
import type { Gauge } from './sample.ts'

const root = join(import.meta.dirname, '..', '..', '..')
/** The shortest that a group may have: three epochs of ten seconds. */
export const retentionMs = 30_000

/** Three coordinators, two banks and a load as processes, and everything that is to stay bounded at them. */
export class Shop implements AsyncDisposable {
  readonly load: Generator
  readonly #meters: readonly Meter[]
  readonly #stack: AsyncDisposableStack

  private constructor(load: Generator, meters: readonly Meter[], stack: AsyncDisposableStack) {
    this.load = load
    this.#meters = meters
    this.#stack = stack
  }

  /** Starts all in an empty folder. */
  static async open(folder: string, isPlainNats: boolean): Promise<Shop> {
    await using stack = new AsyncDisposableStack()
    const coordinators = await startCoordinators(stack, folder, isPlainNats, retentionMs)
    const database = await startPostgres()
    stack.defer(() => database.stop())
    await openAccounts(database.url)
    const client = new pg.Client(database.url)
    await client.connect()
    stack.defer(() => client.end())
    const start = async (name: string, program: string, own: Readonly<Record<string, string>>): Promise<Process> => {
      const environment = { ...own, NATS_URL: await coordinators.cluster.addressFor(name) }
      const service = new Process({ name, command: nodeCommand(program), environment, logFolder: folder })
      stack.defer(async () => void (await service.terminate()))
      await service.start()
      return service
    }
    const accounts = join(folder, 'bank-b')
    const socket = join(folder, 'bank-b.sock')
    mkdirSync(accounts)
    const banks = await Promise.all([
      start('bank-a', 'test/lab/bench/transfer/bank-service.ts', { DATABASE_URL: database.url, BANK: 'bank-a' }),
      start('bank-b', 'test/lab/soak/lmdb-bank.ts', { DATA_FOLDER: accounts, SOCKET: socket }),
    ])
    const load = await Generator.start(join(root, 'test/lab/soak/load.ts'), {
      NATS_URL: await coordinators.cluster.addressFor('soak'),
    })
    stack.defer(() => load.stop())
    const servers = [...coordinators.pids].map(([name, pid]) => ({ name, pid }))
    const processes = [...servers, ...banks, { name: 'load', pid: load.pid }]
    const meters = [
      ...processes.map(
        ({ name, pid = 0 }): Meter => ({ name: `${name}: memory`, unit: 'bytes', read: () => memoryOf(pid) }),
      ),
      ...coordinators.cluster.members.map(({ name, store }) =>
        fileMeter(`coordinator-${name}: file of log and records`, join(store, 'data.mdb')),
      ),
      fileMeter('bank-b: file of the store', join(accounts, 'data.mdb')),
      heapMeter(socket),
      rowMeter(accounts),
      ...tableMeters(client),
    ]
    return new Shop(load, meters, stack.move())
  }

  get gauges(): readonly Gauge[] {
    return this.#meters
  }

  /** What all gauges show, in their order. */
  read(): Promise<readonly number[]> {
    return Promise.all(this.#meters.map(async ({ read }) => read()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync()
  }
}

interface Meter extends Gauge {
  readonly read: () => number | Promise<number>
}

function fileMeter(name: string, path: string): Meter {
  return { name, unit: 'bytes', read: () => statSync(path).size }
}

/** Twice what a service needs with the records of 10,000 ended branches. */
const maxHeapBytes = 128 * 1024 * 1024

function heapMeter(socketPath: string): Meter {
  const read = async (): Promise<number> => {
    const [response] = await once(get({ socketPath, path: '/heap', agent: false }), 'response')
    return Number(await text(response))
  }
  return { name: 'bank-b: heap and buffers', unit: 'bytes', limit: maxHeapBytes, read }
}

/** Rows of ended branches in bank-b's store: their keys begin with an e. */
function rowMeter(path: string): Meter {
  const read = async (): Promise<number> => {
    const store = open<Uint8Array, Uint8Array>({ path, readOnly: true, encoding: 'binary', keyEncoding: 'binary' })
    try {
      return store.getKeysCount({ start: Buffer.from('e'), end: Buffer.from('f') })
    } finally {
      await store.close()
    }
  }
  return { name: 'bank-b: rows of the journal', unit: 'rows', read }
}

function tableMeters(client: pg.Client): Meter[] {
  const queryNumber = async (sql: string): Promise<number> =>
    Number((await client.query<{ value: string }>(`select ${sql} as value`)).rows[0]?.value)
  return [
    {
      name: 'bank-a: rows of the journal',
      unit: 'rows',
      read: () => queryNumber('(select count(*) from verdict.branch)'),
    },
    {
      name: 'bank-a: journal with its indexes',
      unit: 'bytes',
      read: () => queryNumber("pg_total_relation_size('verdict.branch')"),
    },
  ]
}
