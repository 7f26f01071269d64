import { connect } from '@nats-io/transport-node'
import { createPool, type PoolConnection } from 'mysql2/promise'
import type { BankName } from './bank.ts'
import type { Prepare } from './baseline.ts'

/** As many as the client has branches in flight and lagging second phases, so that none waits for another's session. */
const sessions = 200

/**
 * The baseline on MySQL or MariaDB: a bank whose XA transactions are driven by hand, with no journal, no recovery and
 * no log. One round trip prepares, one commits. Both are of one session, since MariaDB keeps a prepared transaction
 * with that.
 */
export async function serveMysqlBaseline(
  bank: BankName,
  databaseUrl: string,
  natsUrl: string,
): Promise<() => Promise<void>> {
  const nats = await connect({ servers: natsUrl, noAsyncTraces: true })
  const pool = createPool({
    uri: databaseUrl,
    connectionLimit: sessions,
    maxIdle: sessions,
    multipleStatements: true,
  })
  const prepared = new Map<string, PoolConnection>()
  const prepare = async ({ gid, account, cents }: Prepare): Promise<void> => {
    const session = await pool.getConnection()
    try {
      await session.query(
        `xa start '${gid}'; update account set cents = cents + ${Number(cents)} where id = ${Number(account)}; xa end '${gid}'; xa prepare '${gid}'`,
      )
      prepared.set(gid, session)
    } catch (error) {
      session.destroy()
      throw error
    }
  }
  const finish = async (gid: string, ending: string): Promise<void> => {
    const session = prepared.get(gid)
    prepared.delete(gid)
    await session?.query(`xa ${ending} '${gid}'`)
    session?.release()
  }
  nats.subscribe(`floor.${bank}.prepare`, {
    callback: (_error, message) => {
      const branch = message.json<Prepare>()
      prepare(branch).then(
        () => message.respond(`${branch.gid} prepared`),
        () => message.respond(`${branch.gid} refused`),
      )
    },
  })
  nats.subscribe(`floor.${bank}.finish`, {
    callback: (_error, message) => {
      const [gid = '', ending = ''] = message.string().split(' ')
      const respond = (): boolean => message.respond(`${gid} done`)
      finish(gid, ending).then(respond, respond)
    },
  })
  await nats.flush()
  return async () => {
    await nats.drain()
    await pool.end()
  }
}
