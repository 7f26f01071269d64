/**
 * SQL: two deferred triggers, of which the first fires the second. They make Verdict create `verdict.marker`. Without
 * it, `sum_up` would run before `sell` has inserted the charge.
 */
export const triggerChain = `create table sale (id int);
  create table bill (id int, total int);
  create table charge (bill int, cents int);
  create function sell() returns trigger language plpgsql as $$ begin
    insert into bill values (new.id, 0); insert into charge values (new.id, 900); return null;
  end $$;
  create function sum_up() returns trigger language plpgsql as $$ begin
    update bill set total = (select coalesce(sum(cents), 0) from charge where bill = new.id) where id = new.id;
    return null;
  end $$;
  create constraint trigger sell after insert on sale initially deferred for each row execute function sell();
  create constraint trigger sum_up after insert on bill initially deferred for each row execute function sum_up();`
