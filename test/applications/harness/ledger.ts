// The second service, which adds one row in each transaction of a scenario.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type pg from 'pg'
import type * as Verdict from 'verdict'
import { query } from '../../../infra/servers/query.ts'
import { type Run, runs } from './comparison.ts'
import { installed } from './installed.ts'
import type { Task } from './plan.ts'

type Ledger = Task['ledger']

export async function startLedger(databaseUrl: string, servers: string): Promise<Ledger & AsyncDisposable> {
  const pool = new (installed<typeof pg>('pg').Pool)({ connectionString: databaseUrl })
  await pool.query('create table entries (run text)')
  const http = createServer((request, response) => {
    pool.query('insert into entries values ($1)', [request.url?.slice(1)]).then(
      () => response.end(),
      (error: unknown) => response.writeHead(500).end(String(error)),
    )
  })
  const { startService } = installed<typeof Verdict>('verdict')
  const routes = ['POST /:run']
  const service = await startService({
    name: 'ledger',
    servers,
    database: pool,
    http,
    routes,
    callers: runs,
    signals: [],
  })
  await once(http.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${(http.address() as AddressInfo).port}`,
    databaseUrl,
    async [Symbol.asyncDispose]() {
      await service.stop()
      http.close()
      await pool.end()
    },
  }
}

export async function addEntry({ url }: Ledger, run: Run): Promise<void> {
  const response = await fetch(`${url}/${run}`, { method: 'POST' })
  if (!response.ok) throw new Error(`The ledger has answered ${response.status}: ${await response.text()}`)
}

export async function countEntries({ databaseUrl }: Ledger, run: Run): Promise<number> {
  return (await query({ url: databaseUrl }, 'select from entries where run = $1', [run])).length
}
