-- Counters that never go below zero, and that many open transactions can change at once. Use READ COMMITTED.
--
--   insert into counter_changes values ('mug', -3)   reports one row, or none if less than 3 is left
--   select value from counters where name = 'mug'    returns no row if nothing is left
--
-- A counter is the sum of its parts, and a transaction locks only the parts that it changes. A counter begins as one
-- part, and splits whenever a transaction has had to wait.

create table counter_parts (
  name text,
  part bigint generated always as identity,
  value numeric not null check (value > 0),
  primary key (name, part)
);
create view counters as select name, sum(value) as value from counter_parts group by name;
create view counter_changes as select null::text as name, null::numeric as amount where false;

-- Takes the whole amount and returns true, or takes nothing and keeps no lock.
create function take_from_parts(counter text, rest numeric, waits boolean) returns boolean language plpgsql as $$
declare
  chosen counter_parts;
  half numeric;
begin
  while rest > 0 loop
    if waits then -- in one order, so that two such withdrawals cannot deadlock
      select * into chosen from counter_parts where name = counter and part > coalesce(chosen.part, 0)
        order by part limit 1 for update;
    else
      select * into chosen from counter_parts where name = counter order by value desc limit 1 for update skip locked;
    end if;
    if not found then raise sqlstate 'VC001'; end if; -- undoes the changes of this call, and releases its locks
    if chosen.value <= rest then
      delete from counter_parts where name = counter and part = chosen.part;
    else
      half := case when waits then floor((chosen.value - rest) / 2) else 0 end;
      update counter_parts set value = value - rest - half where name = counter and part = chosen.part;
      if half > 0 then insert into counter_parts (name, value) values (counter, half); end if;
    end if;
    rest := rest - chosen.value;
  end loop;
  return true;
exception when sqlstate 'VC001' then
  return false;
end $$;

create function change_counter() returns trigger language plpgsql as $$
begin
  if new.name is null or new.amount is null or new.amount - new.amount <> 0 then
    raise 'A change of a counter needs a name and a finite amount.';
  elsif new.amount > 0 then
    update counter_parts set value = value + new.amount where name = new.name and part = (
      select part from counter_parts where name = new.name order by value limit 1 for update skip locked);
    if not found then insert into counter_parts (name, value) values (new.name, new.amount); end if;
    return new;
  end if;
  -- An open transaction may still abort, so its parts are waited for, unless even the committed sum is too small.
  loop
    exit when take_from_parts(new.name, -new.amount, waits => false);
    if not exists (select from counters where name = new.name and value >= -new.amount) then return null; end if;
    exit when take_from_parts(new.name, -new.amount, waits => true);
  end loop;
  return new;
end $$;
create trigger change instead of insert on counter_changes for each row execute function change_counter();
