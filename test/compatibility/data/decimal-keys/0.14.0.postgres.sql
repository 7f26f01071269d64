create schema verdict;
create table verdict.branch (id text collate "C" not null, participant text collate "C" not null, state text collate "C" not null, xid xid8 not null, digest text collate "C" not null, token text collate "C", results bytea[], trace jsonb, written_at timestamp with time zone default now() not null, mode text collate "C" default 'logged'::text not null);
create table verdict.call (participant text collate "C" not null, key text collate "C" not null, group_id text collate "C" not null, called text collate "C" not null, operation text collate "C" not null, input bytea not null, due timestamp with time zone not null, at timestamp with time zone, tries integer default 0 not null, forgiven integer default 0 not null, begun boolean default false not null, state text collate "C" default 'waiting'::text not null, reason jsonb, otherwise bytea, trace jsonb);
create table verdict.floor (participant text collate "C" not null, group_id text collate "C" not null, epoch text collate "C" not null);
create table verdict.idempotency_key (expires_at timestamp with time zone not null, hash bytea not null, fingerprint bytea not null, id text collate "C" not null, value bytea not null);
create table verdict.schedule (participant text collate "C" not null, group_id text collate "C" not null, name text collate "C" not null, text text collate "C" not null, last timestamp with time zone not null);
create table verdict.version (version integer not null);
alter table verdict.branch add constraint branch_check CHECK (((token IS NOT NULL) OR (state = 'aborted'::text)));
alter table verdict.branch add constraint branch_mode_check CHECK ((mode = ANY (ARRAY['lone'::text, 'logged'::text])));
alter table verdict.branch add constraint branch_pkey PRIMARY KEY (id, participant);
alter table verdict.branch add constraint branch_state_check CHECK ((state = ANY (ARRAY['committed'::text, 'aborted'::text])));
alter table verdict.call add constraint call_pkey PRIMARY KEY (participant, key);
alter table verdict.call add constraint call_state_check CHECK ((state = ANY (ARRAY['waiting'::text, 'failed'::text, 'discarded'::text])));
alter table verdict.floor add constraint floor_pkey PRIMARY KEY (participant, group_id);
alter table verdict.idempotency_key add constraint idempotency_key_pkey PRIMARY KEY (hash);
alter table verdict.schedule add constraint schedule_pkey PRIMARY KEY (participant, group_id, name);
CREATE INDEX call_begun ON verdict.call USING btree (participant, called, due) WHERE begun;
CREATE INDEX call_due ON verdict.call USING btree (participant, called, group_id, due) WHERE ((state = 'waiting'::text) AND (NOT begun));
CREATE INDEX call_failed ON verdict.call USING btree (participant, operation) WHERE (state = 'failed'::text);
CREATE INDEX call_queue ON verdict.call USING btree (participant, state, group_id, called, operation, begun, due) WHERE (state <> 'discarded'::text);
CREATE INDEX idempotency_key_expiry ON verdict.idempotency_key USING btree (expires_at);
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testae5bfnjw4_aaaaaab_orders_o4nwdwv2iutpuhq732ema', 'orders', 'committed', '728', 'iwwyvknneidxwqkaj3xwje5aee', '6ufawpvwstf6rlpvw4ia', NULL, NULL, '2027-01-10 09:50:56.904176+00', 'lone');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 09:50:57.551738+00', E'\\x2bfc73c3b5a4b5aea219196d88cfd17bed89149d2bdeb5c5e00f1a4007e19eec', E'\\xdc4a4d94a31c9b16ee463cee03e76287c8f96ba65ee8a0494c1653e18471dcb1', 'main_testae5bfnjw4_aaaaaab_orders_o4nwdwv2iutpuhq732ema', E'\\xde0004a576616c7565de0002a46e6f7465a631392e393036a6746f74616c7398a631392e393036a631392e393036a631392e393036a631392e393036a631392e393036a631392e393036a631392e393036a631392e393036a7636c617373657390a8646563696d616c739792b1696d706f727420646563696d616c2e6a739192a6746f74616c73a13092ad696d706f7274206269672e6a739192a6746f74616c73a13192b3696d706f7274206269676e756d6265722e6a739192a6746f74616c73a13292d925726571756972652040707269736d612f636c69656e742f72756e74696d652f636c69656e749292a6746f74616c73a13392a6746f74616c73a13792b27265717569726520646563696d616c2e6a739192a6746f74616c73a13492ae72657175697265206269672e6a739192a6746f74616c73a13592b472657175697265206269676e756d6265722e6a739192a6746f74616c73a136a468656164de0002a6737461747573ccc9a768656164657273de0000');
insert into verdict.version (version) values ('3');
CREATE OR REPLACE FUNCTION verdict.check_floor()
 RETURNS trigger
 LANGUAGE plpgsql
AS $function$
    begin
      if current_setting('session_replication_role') = 'replica' and current_query() is null then
        return null;
      elsif current_setting('transaction_isolation') in ('repeatable read', 'serializable') then
        if current_setting('verdict.floor', true) is distinct from 'elsewhere' then
          raise exception 'the floor cannot be read in the snapshot of a % transaction', current_setting('transaction_isolation')
            using errcode = 'VF002';
        end if;
      elsif exists (select from verdict.floor
      where participant = new.participant and group_id = split_part(new.id, '_', 1) || '_' || split_part(new.id, '_', 2)
        and epoch >= translate(split_part(new.id, '_', 3), 'abcdefghijklmnopqrstuvwxyz234567', '0123456789abcdefghijklmnopqrstuv')) then
        raise exception 'the epoch of % is at or below the floor', new.id using errcode = 'VF001';
      end if;
      if new.mode = 'lone' then
        if not pg_try_advisory_xact_lock_shared(hashtextextended('verdict gate ' || new.participant, 0)) then
          declare
            branch_timeout text := current_setting('lock_timeout');
          begin
            perform set_config('lock_timeout', '5000', true);
            perform pg_advisory_xact_lock_shared(hashtextextended('verdict gate ' || new.participant, 0));
            perform set_config('lock_timeout', branch_timeout, true);
          end;
        end if;
      end if;
      return null;
    end
  $function$
;
CREATE OR REPLACE FUNCTION verdict.is_expired(of_participant text, of_id text)
 RETURNS boolean
 LANGUAGE sql
 STABLE
AS $function$
    select exists (select from verdict.floor
      where participant = of_participant and group_id = split_part(of_id, '_', 1) || '_' || split_part(of_id, '_', 2)
        and epoch >= translate(split_part(of_id, '_', 3), 'abcdefghijklmnopqrstuvwxyz234567', '0123456789abcdefghijklmnopqrstuv'))
  $function$
;
CREATE TRIGGER check_floor AFTER INSERT ON verdict.branch FOR EACH ROW EXECUTE FUNCTION verdict.check_floor(); alter table verdict.branch enable always trigger check_floor;
