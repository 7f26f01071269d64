import { schema } from '../end-to-end/rolling/bank.ts'

/**
 * Logical replication needs a key in `entry`. While `closed` has a row, a branch that takes cents cannot be prepared. A
 * recovery empties that table.
 */
export const tables: string = `${schema}
  alter table entry add id serial primary key;
  insert into account select n, 0 from generate_series(0, 9) n;
  create unlogged table closed ();
  create function wait_while_closed() returns trigger language plpgsql as $$
    begin
      while exists (select from closed) loop perform pg_sleep(0.02); end loop;
      return null;
    end $$;
  create constraint trigger slow_vote after insert on entry initially deferred for each row when (new.cents < 0) execute function wait_while_closed();
`
