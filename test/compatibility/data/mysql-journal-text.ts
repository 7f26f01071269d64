import type { Connection, RowDataPacket } from 'mysql2/promise'

/** The tables of Verdict in a database of MySQL or MariaDB, as statements. */
export interface RecordedMysqlJournal {
  /** Create the tables and their committed rows. */
  readonly committed: readonly string[]
  /** Recreate the XA transaction that was prepared. Another connection can end it once theirs is closed. */
  readonly prepared: readonly string[]
}

type Row = Readonly<Record<string, unknown>>

/** Reads the tables of Verdict while exactly one branch is prepared. The connection must have `dateStrings`. */
export async function mysqlJournalText(connection: Connection): Promise<RecordedMysqlJournal> {
  const select = async (text: string): Promise<Row[]> => (await connection.query<RowDataPacket[]>(text))[0]
  const rowsAt = async (isolation: string, table: string): Promise<Map<string, Row>> => {
    await connection.query(`set session transaction isolation level ${isolation}`)
    const rows = await select(`select * from ${table}`)
    return new Map(rows.map((row) => [connection.format(`insert into ${table} set ?`, [row]), row]))
  }
  const committed = ["set time_zone = '+00:00'"]
  const changes: string[] = []
  await connection.query("set time_zone = '+00:00'")
  for (const listed of await select("show tables like 'verdict%'")) {
    const table = String(Object.values(listed)[0])
    const [created] = await select(`show create table ${table}`)
    const [before, after] = [await rowsAt('read committed', table), await rowsAt('read uncommitted', table)]
    committed.push(String(created?.['Create Table']), ...before.keys())
    for (const [insert, { call_key: key, participant }] of before) {
      // A branch deletes only the calls that it passes on.
      const deletion = `delete from ${table} where call_key = ? and participant = ?`
      if (!after.has(insert)) changes.push(connection.format(deletion, [key, participant]))
    }
    changes.push(...[...after.keys()].filter((insert) => !before.has(insert)))
  }
  const [transaction, ...others] = await select('xa recover')
  if (transaction === undefined || others.length > 0) throw new Error('Expected exactly one prepared XA transaction.')
  const xa = (command: string): string => `xa ${command} '${String(transaction['data'])}'`
  return { committed, prepared: [xa('start'), ...changes, xa('end'), xa('prepare')] }
}
