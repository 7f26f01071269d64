import pg from 'pg'
import type { System } from './system.ts'

/** Rows of a service that has run for a while: of an hour with a hundred transactions a second. */
const rows = 400_000
/**
 * After a checkpoint the first change of each page is logged with the whole page: with few transfers that is most of
 * what is written.
 */
const transfers = 800
const checkpoints = 3

/**
 * Bytes of PostgreSQL's log for one branch whose journal is large, the change of the account included: all that is
 * written from one checkpoint on. The rows that fill the journal have ids like those of real transactions, as they lay
 * in the index when these were made.
 */
export async function walOfBranch(system: System): Promise<number> {
  const clients = system.databases.map(({ url }) => new pg.Client(url))
  try {
    await Promise.all(clients.map((client) => client.connect()))
    await Promise.all(clients.map((client) => fillJournal(client)))
    const measured: number[] = []
    for (let turn = 0; turn < checkpoints; turn += 1) {
      await Promise.all(clients.map((client) => client.query('checkpoint')))
      const before = await positionsOf(clients)
      await system.run(transfers)
      const after = await positionsOf(clients)
      measured.push((after - before) / transfers / clients.length)
    }
    return measured.toSorted((a, b) => a - b)[Math.floor(checkpoints / 2)] ?? 0
  } finally {
    await Promise.all(clients.map((client) => client.end()))
  }
}

/** Where the logs end, added up. */
async function positionsOf(clients: readonly pg.Client[]): Promise<number> {
  const walPositionQuery = `select pg_current_wal_insert_lsn() - '0/0' as bytes`
  const found = await Promise.all(clients.map((client) => client.query<{ bytes: string }>(walPositionQuery)))
  return found.reduce((sum, { rows: [row] }) => sum + Number(row?.bytes), 0)
}

/** Copies a row of the journal under other ids, in which only the random part is new. */
async function fillJournal(client: pg.Client): Promise<void> {
  await client.query(`
    alter table verdict.branch disable trigger check_floor;
    create temporary table made as select * from verdict.branch where state = 'committed' order by id limit 1;
    update made set results = null;
    insert into verdict.branch (id, participant, state, xid, digest, token, mode)
      select left(made.id, -20) || translate(left(encode(sha256(n::text::bytea), 'hex'), 20), '0189', 'wxyz'),
        made.participant, made.state, made.xid, made.digest, made.token, made.mode
      from made, generate_series(1, ${rows}) n order by 1;
    drop table made;
    alter table verdict.branch enable always trigger check_floor;
    analyze verdict.branch`)
}
