import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { nodeCommand, Process } from '../../../../infra/servers/process.ts'
import { until } from '../../../../infra/servers/until.ts'
import { startClient } from '../common/client.ts'
import { startCoordinators } from '../common/coordinators.ts'
import { accounts, openingCents } from '../transfer/bank.ts'
import { postgresStore } from '../transfer/bank-store.ts'
import type { Called } from './called-service.ts'

export type Variant = 'default' | 'never'

/** A caller in this process and a called service, each with a PostgreSQL server. */
export interface Services {
  /** Starts a process of the called service. */
  addInstance(): Promise<void>
  /** Locks a row of the caller by updating it, and then updates a row of the called service. */
  transact(lockedRow: number, calledRow: number, variant: Variant): Promise<void>
  /** Returns the number of commits. @throws Error unless both databases show exactly those */
  audit(): Promise<number>
}

/** Starts everything but the instances of the called service. The stack stops it. */
export async function startServices(stack: AsyncDisposableStack, isPlainNats: boolean): Promise<Services> {
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-waits-')))
  const { cluster } = await startCoordinators(stack, folder, isPlainNats)
  const startDatabase = async (): Promise<string> =>
    stack.adopt(await postgresStore.start(), (server) => server.stop()).url
  const [callerUrl, calledUrl] = [await startDatabase(), await startDatabase()]
  const pool = stack.adopt(new pg.Pool({ connectionString: callerUrl }), (opened) => opened.end())
  const verdict = await startClient({ servers: await cluster.addressFor('bench'), database: pool })
  stack.defer(() => verdict.stop())
  const environment = { DATABASE_URL: calledUrl, NATS_URL: await cluster.addressFor('called') }
  let commits = 0
  return {
    async addInstance() {
      // Its errors are shown, because a wait that ends early would distort the result.
      const instance = new Process({
        command: nodeCommand('test/lab/bench/waits/called-service.ts'),
        environment,
        showsErrors: true,
      })
      stack.defer(async () => void (await instance.terminate()))
      await instance.start()
    },
    async transact(lockedRow, calledRow, variant) {
      await verdict.transaction(
        async (tx) => {
          await pool.query('update account set cents = cents + 1 where id = $1', [lockedRow])
          await tx.on<Called>('called').write(calledRow)
        },
        variant === 'never' ? { waitForCommits: 'never' } : {},
      )
      commits += 1
    },
    async audit() {
      for (const url of [callerUrl, calledUrl]) {
        await until(async () => (await postgresStore.readBooks(url)).prepared === 0)
        const updates = (await postgresStore.readBooks(url)).cents - accounts * openingCents
        if (updates !== commits) throw new Error(`A database has ${updates} updates after ${commits} commits.`)
      }
      return commits
    },
  }
}
