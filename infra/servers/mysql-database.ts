import { createConnection } from 'mysql2/promise'
import { type MysqlPrograms, startMysql } from './mysql.ts'

/** A database on a dedicated server. */
export interface MysqlDatabase {
  readonly url: string
  readonly kind: MysqlPrograms['kind']
  /** The process id of its server, while that runs. */
  readonly pid: number | undefined
  /** Ends the server and removes its data. May be called twice. */
  stop(): Promise<void>
}

/**
 * Starts a server with an empty database of this name.
 * @param parent - see `startMysql`
 */
export async function startMysqlDatabase(
  programs: MysqlPrograms,
  name: string,
  parent?: string,
): Promise<MysqlDatabase> {
  const server = await startMysql(programs, [], parent)
  try {
    const client = await createConnection({ uri: server.url })
    await client.query(`create database ${name}`)
    await client.end()
  } catch (error) {
    await server.stop()
    throw error
  }
  return {
    url: `${server.url}/${name}`,
    kind: programs.kind,
    get pid() {
      return server.pid
    },
    stop: () => server.stop(),
  }
}
