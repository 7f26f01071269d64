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
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testafguysl42_aaaaaab_orders_o644oejbjacuvqxzsxrta', 'orders', 'committed', '728', 'uz6kojsqbcey3le2xpusyobc3y', 'gq2cp5ldkuhbgrzcoira', NULL, NULL, '2027-01-09 16:11:43.523776+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testafguysl42_aaaaaab_orders_om7tohvpmnusat42sq2oq', 'orders', 'committed', '730', '3uac7pwcfupvveebumfuoce2we', 'zgsiro4eomfxze67lroa', NULL, NULL, '2027-01-09 16:11:44.758553+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testafguysl42_aaaaaab_orders_orjlcw4ipoo2fvg7wjxda', 'orders', 'committed', '729', '7jz5ai2iirg6igjcu36zyouuby', 'n3e7m54jrivgdic3ptaa', NULL, NULL, '2027-01-09 16:11:44.468746+00', 'lone');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-16 16:11:43.982097+00', E'\\x1715ff70f2c87a8bdf302f0d427c87367a9adf6b093af9ddbfa9e2c3d675bbe8', E'\\x8bf5b0923d6ff2c6465d47e5a9adfa6b559d8ca197dbf824ed3902acc1e68352', 'main_testafguysl42_aaaaaab_orders_o644oejbjacuvqxzsxrta', E'\\xde0003a576616c756591de0001a563656e7473d3000000000000005aa7636c6173736573919391a130a75061796d656e74a7747970656f726da468656164de0002a6737461747573cd0192a768656164657273de0001a86c6f636174696f6eab2f7061796d656e74732f31');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-16 16:11:44.585846+00', E'\\x85cb437b3be0814bccf3b1bdaf8f5c3a093686cf28918a4923abb4a84093f766', E'\\x599b482c403e2675cd5d04bdd8b0ba31e40aa0b71b1585577b0e8eb7252078a6', 'main_testafguysl42_aaaaaab_orders_orjlcw4ipoo2fvg7wjxda', E'\\xde0003a576616c756592de0001a2696401de0001a6726561736f6ea94e6f206d6f6e65792ea7636c6173736573929391a130a752656365697074a76772617068716c9391a131a74465636c696e65a76772617068716ca66669656c6473919292a130a66e756d626572de0002a576616c7565a3522d31a7636c617373657390');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-16 16:11:44.842798+00', E'\\x07dad2e94ea034b73e8a8a1fc8f5f2da68b257fb16f8ebaaf031a442cddccf4b', E'\\x7da2f1dd2e70775ee8b4c3c2a9ef90cd634e441bc0b43b0578f8090e740085f7', 'main_testafguysl42_aaaaaab_orders_om7tohvpmnusat42sq2oq', E'\\xde0003a576616c7565de0001a2696402a7636c6173736573919390a8556e6c6973746564b7736f757263652030643761666264323862643935643264a66669656c6473919291a66e756d626572de0002a576616c7565a3552d32a7636c617373657390');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-16 16:54:48.511794+00', E'\\x79e39113e37d4343964ebd738e55f188d1a3627741acdb33ea113dc611379bd2', E'\\xd33920d0589f0a2b476310062124df33e8b47fd122c8ce085d837773e545191f', 'main_testadrlf4jxw_aaaaaab_orders_oc3qj65ryaeawmcf425sa', E'\\xde0004a576616c7565de0002a46e616d65a161a46e657874de0002a46e616d65a162a46e657874c0a7636c6173736573929390a5436861696ea76772617068716c9391a46e657874a5436861696ea76772617068716ca56c696e6b73919292a46e657874a46e65787490a66669656c647390');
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
