import type { Epoch, GroupId, ParticipantName, TransactionId } from '@verdict/protocol'
import type { DeletePage, PassedRow, StoreRequest } from '@verdict/sql'
import type { Connection, Statement } from '../connection/connection.ts'
import { gateLock, passGate } from '../snapshots/gate.ts'
import { confirmSeen } from './row-lookup.ts'

// Floors, and the deletion of rows below them (rule R12).
// A trigger checks the floor after a row is in its index, so that no version of Verdict can write a row without the
// check. The trigger needs a read view that is newer than the row. Each statement of a volatile function has one at
// READ COMMITTED. At REPEATABLE READ and above there is none, so the trigger refuses the row, unless the session
// announces that it reads the floor elsewhere.

const groupIn = (id: string): string => `split_part(${id}, '_', 1) || '_' || split_part(${id}, '_', 2)`

const epochIn = (id: string): string =>
  `translate(split_part(${id}, '_', 3), 'abcdefghijklmnopqrstuvwxyz234567', '0123456789abcdefghijklmnopqrstuv')`

/** SQL: the floor that an id is at or below. */
function passed(participant: string, id: string): string {
  return `select from verdict.floor
      where participant = ${participant} and group_id = ${groupIn(id)}
        and epoch >= ${epochIn(id)}`
}

/**
 * SQL: checks the present floor from inside a SERIALIZABLE transaction, which saves the two round trips of `isExpired`.
 * ON CONFLICT finds the newest row whatever the read view, and fails with a serialization failure if the view lacks it.
 * The statement violates NOT NULL if the id is at or below the floor. Its effects must be undone at once.
 */
export function checkFloorInView(participant: ParticipantName, id: TransactionId): string {
  return `insert into verdict.floor as known (participant, group_id, epoch) values ('${participant}', ${groupIn(`'${id}'`)}, '')
    on conflict (participant, group_id) do update set epoch = null where known.epoch >= ${epochIn(`'${id}'`)}`
}

/**
 * Workers of logical replication are exempt: they copy rows that another database has checked, and would restart a
 * table forever if its floor came first. They are the only sessions without a client's query. Any other session that
 * calls itself `replica` is checked.
 *
 * The floor is read by a separate statement, whose plan the session keeps. PostgreSQL before 18 would plan a call of
 * `verdict.is_expired` again in each transaction, for a fifth of a branch's total cost.
 *
 * One-phase commits pass the gate of snapshots here, which needs no statement of its own.
 */
export const checkFloor: string = `create or replace function verdict.check_floor() returns trigger language plpgsql volatile as $body$
    begin
      if current_setting('session_replication_role') = 'replica' and current_query() is null then
        return null;
      elsif current_setting('transaction_isolation') in ('repeatable read', 'serializable') then
        if current_setting('verdict.floor', true) is distinct from 'elsewhere' then
          raise exception 'the floor cannot be read in the snapshot of a % transaction', current_setting('transaction_isolation')
            using errcode = 'VF002';
        end if;
      elsif exists (${passed('new.participant', 'new.id')}) then
        raise exception 'the epoch of % is at or below the floor', new.id using errcode = 'VF001';
      end if;
      if new.mode = 'lone' then
        ${passGate};
      end if;
      return null;
    end
  $body$`

/**
 * Whether the trigger's function is an earlier one, which lacks the gate of snapshots, and this role may replace it.
 */
export const hasEarlierCheck: Statement = {
  text: `select from pg_proc where oid = to_regprocedure('verdict.check_floor()') and strpos(prosrc, $1) = 0
    and pg_has_role(proowner, 'usage') and has_schema_privilege(pronamespace, 'create')`,
  values: [gateLock],
}

export const floorTable: string = `create table verdict.floor (
    participant text collate "C" not null,
    group_id text collate "C" not null,
    epoch text collate "C" not null,
    primary key (participant, group_id)
  );
  comment on table verdict.floor is 'Up to which epoch (seven digits of base 32) rows of a group may be deleted. Kept by Verdict; a floor never falls.';
  create or replace function verdict.is_expired(of_participant text, of_id text) returns boolean language sql stable as $body$
    select exists (${passed('of_participant', 'of_id')})
  $body$`

export const floorTrigger: string = `comment on table verdict.branch is 'Branches of distributed transactions that ended here. Kept by Verdict, which deletes rows below the floor; any other deleted row lets a late message run twice.';
  ${checkFloor};
  create trigger check_floor after insert on verdict.branch for each row execute function verdict.check_floor();
  alter table verdict.branch enable always trigger check_floor;
  alter table verdict.branch set (autovacuum_vacuum_scale_factor = 0.05, autovacuum_analyze_scale_factor = 0.05)`

export const floorMigration: string = `${floorTable};\n  ${floorTrigger}`

const digits = 7 // 32 bits in base 32

/** Raises the floor of a group. Returns whether it was lower before. */
export const raiseFloor: StoreRequest<Connection, 'raiseFloor'> = async (connection, participant, group, floor) => {
  const { rowCount } = await connection.query({
    text: `insert into verdict.floor as known (participant, group_id, epoch) values ($1, $2, $3)
      on conflict (participant, group_id) do update set epoch = excluded.epoch where known.epoch < excluded.epoch`,
    values: [participant, group, floor.toString(32).padStart(digits, '0')],
  })
  return rowCount === 1 ? 'raised' : 'stood'
}

export const readFloors: StoreRequest<Connection, 'floors'> = async (connection, participant) => {
  const { rows } = await connection.query<{ group_id: GroupId; epoch: string }>({
    text: 'select group_id, epoch from verdict.floor where participant = $1',
    values: [participant],
  })
  return new Map(rows.map(({ group_id, epoch }) => [group_id, Number.parseInt(epoch, 32) as Epoch]))
}

/** Whether an id is at or below the present floor. */
export async function isExpired(
  connection: Connection,
  participant: ParticipantName,
  id: TransactionId,
): Promise<boolean> {
  const { rows } = await connection.query<{ expired: boolean }>({
    name: 'verdict_is_expired',
    text: 'select verdict.is_expired($1, $2) as expired',
    values: [participant, id],
  })
  return rows[0]?.expired === true
}

export const deletePage: DeletePage<Connection> = async (connection, participant, { after, before }, limit) => {
  const { rows } = await connection.query<PassedRow>({
    name: 'verdict_collect',
    text: `with page as materialized (
        select ctid, id, digest, token, state = 'committed' and mode = 'logged' as logged from verdict.branch
        where participant = $1 and id > $2 and id < $3 order by id limit $4
      ), deleted as (
        delete from verdict.branch where ctid = any (array(select page.ctid from page where not logged))
      )
      select id, digest, token, logged as "isLogged" from page order by id`,
    values: [participant, after, before, limit],
  })
  // The group counts a swept row as an acknowledgement of its commit (rule R13).
  if (rows.some(({ isLogged }) => isLogged) && !(await confirmSeen(connection)))
    throw new Error('The wait for the synchronous standby was cancelled. The clean-up will be repeated.')
  return rows
}

/** Deletes rows of which their groups have no record any more. */
export const forgetRows: StoreRequest<Connection, 'forget'> = async (connection, participant, ids) => {
  await connection.query({
    name: 'verdict_forget',
    text: `delete from verdict.branch
      where participant = $1 and id = any ($2) and state = 'committed' and mode = 'logged' and verdict.is_expired(participant, id)`,
    values: [participant, ids],
  })
}
