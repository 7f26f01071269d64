import { startPostgres } from '../../../../infra/servers/postgres.ts'
import { openAccounts, readBooks } from './bank.ts'

/** The database of one bank, on a separate server. */
export interface BankDatabase {
  readonly url: string
  readonly pid: number | undefined
  stop(): Promise<void>
}

/** What the banks of a benchmark keep their money in. */
export interface BankStore {
  /** The display name of the server. */
  readonly kind: string
  /** The program of a bank, from the root of the workspace. */
  readonly program: string
  /** The names of the two services. The default is the names of the banks. */
  readonly services?: readonly string[]
  /** Starts a server with all accounts of a bank. */
  start(): Promise<BankDatabase>
  /** All the money of a bank, and the branches that are still prepared in its database. */
  readBooks(url: string): Promise<{ readonly cents: number; readonly prepared: number }>
}

export const postgresStore: BankStore = {
  kind: 'PostgreSQL',
  program: 'test/lab/bench/transfer/bank-service.ts',
  async start() {
    const server = await startPostgres()
    await openAccounts(server.url)
    return server
  },
  readBooks,
}
