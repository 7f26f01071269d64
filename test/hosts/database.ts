import { chmodSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { startPostgres } from '../../infra/servers/postgres.ts'
import { query } from '../../infra/servers/query.ts'
import type { Host } from './host.ts'
import { subnet } from './network.ts'

/** Both services write the number of each order into `book`, so that their databases can be compared. */
const schema = `
  create table book (id int primary key);
  create table items (sku int primary key, free int not null);
  insert into items select sku, 0 from generate_series(0, 999) sku`

/** PostgreSQL on the host of a service's first instance. */
export interface Database extends AsyncDisposable {
  /** The URL for a program on this host. */
  urlFrom(client: Host): string
  /** Runs a query whose column `n` is a number. It uses a Unix socket, so no fault of the network affects it. */
  numbers(text: string): Promise<number[]>
}

export async function startDatabase(host: Host, folder: string): Promise<Database> {
  const sockets = join(folder, `postgres-${host.name}`)
  mkdirSync(sockets)
  chmodSync(sockets, 0o777)
  const server = await startPostgres({
    launcher: host.enter([]),
    openTo: subnet,
    maxPreparedTransactions: 200,
    // With `mmap`, a killed server leaves nothing outside its folder.
    settings: { unix_socket_directories: sockets, dynamic_shared_memory_type: 'mmap' },
  })
  const url = `postgres://postgres@${encodeURIComponent(sockets)}:${server.port}/postgres`
  await query({ url }, schema)
  return {
    urlFrom: (client) => `postgres://postgres@${client === host ? '127.0.0.1' : host.address}:${server.port}/postgres`,
    numbers: async (text) => (await query<{ n: unknown }>({ url }, text)).map(({ n }) => Number(n)),
    [Symbol.asyncDispose]: () => server.stop(),
  }
}
