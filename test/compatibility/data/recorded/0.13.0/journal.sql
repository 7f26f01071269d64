create schema verdict;
create table verdict.branch (id text collate "C" not null, participant text collate "C" not null, state text collate "C" not null, xid xid8 not null, digest text collate "C" not null, token text collate "C", results bytea[], trace jsonb, written_at timestamp with time zone default now() not null, mode text collate "C" default 'logged'::text not null);
create table verdict.call (participant text collate "C" not null, key text collate "C" not null, group_id text collate "C" not null, called text collate "C" not null, operation text collate "C" not null, input bytea not null, due timestamp with time zone not null, at timestamp with time zone, tries integer default 0 not null, forgiven integer default 0 not null, begun boolean default false not null, state text collate "C" default 'waiting'::text not null, reason jsonb, otherwise bytea, trace jsonb);
create table verdict.floor (participant text collate "C" not null, group_id text collate "C" not null, epoch text collate "C" not null);
create unlogged table verdict.marker ();
create table verdict.schedule (participant text collate "C" not null, group_id text collate "C" not null, name text collate "C" not null, text text collate "C" not null, last timestamp with time zone not null);
create table verdict.version (version integer not null);
alter table verdict.branch add constraint branch_check CHECK (((token IS NOT NULL) OR (state = 'aborted'::text)));
alter table verdict.branch add constraint branch_mode_check CHECK ((mode = ANY (ARRAY['lone'::text, 'logged'::text])));
alter table verdict.branch add constraint branch_pkey PRIMARY KEY (id, participant);
alter table verdict.branch add constraint branch_state_check CHECK ((state = ANY (ARRAY['committed'::text, 'aborted'::text])));
alter table verdict.call add constraint call_pkey PRIMARY KEY (participant, key);
alter table verdict.call add constraint call_state_check CHECK ((state = ANY (ARRAY['waiting'::text, 'failed'::text, 'discarded'::text])));
alter table verdict.floor add constraint floor_pkey PRIMARY KEY (participant, group_id);
alter table verdict.schedule add constraint schedule_pkey PRIMARY KEY (participant, group_id, name);
CREATE INDEX call_begun ON verdict.call USING btree (participant, called, due) WHERE begun;
CREATE INDEX call_due ON verdict.call USING btree (participant, called, group_id, due) WHERE ((state = 'waiting'::text) AND (NOT begun));
CREATE INDEX call_failed ON verdict.call USING btree (participant, operation) WHERE (state = 'failed'::text);
CREATE INDEX call_queue ON verdict.call USING btree (participant, state, group_id, called, operation, begun, due) WHERE (state <> 'discarded'::text);
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaaq', 'payments', 'committed', '729', 'vvcfn6zg56yxjqnthjo3gz44cu', 'aaaaaaaaaaaaaaaafpzq', E'{"\\\\xde0002a762616c616e6365d3000000000000005aa26174d6ff00000000"}', '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}', '2027-01-10 07:50:23.831671+00', 'logged');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaba', 'payments', 'committed', '730', '7xixdnrtdfr4o2kvushcaro22i', 'aaaaaaaaaaaaaaaafp2a', E'{"\\\\xde0002a762616c616e6365d3000000000000005aa26174d6ff00000000"}', '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}', '2027-01-10 07:50:23.836016+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaabq', 'payments', 'aborted', '731', 'fnraq3vxclqupnad2mldm4ej4y', NULL, NULL, NULL, '2027-01-10 07:50:23.838149+00', 'logged');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaca', 'payments', 'aborted', '733', '7ujfi4gjkd2s5zjwsk54nfysxe', NULL, NULL, NULL, '2027-01-10 07:50:23.840948+00', 'logged');
insert into verdict.call (participant, key, group_id, called, operation, input, due, at, tries, forgiven, begun, state, reason, otherwise, trace) values ('payments', 'main_aaaaaaaaaaaaa_aaaaaaa_schedule_ox7affdal7zrve4akvgpa.2026-01-01T03:00:00.000Z', 'main_aaaaaaaaaaaaa', 'payments', 'closeBooks', E'\\xde0003a56f7264657207a563656e7473d3000000000000005aa26174d6ff00000000', '2027-01-10 07:50:23.856649+00', NULL, '0', '0', 'false', 'waiting', NULL, NULL, NULL);
insert into verdict.call (participant, key, group_id, called, operation, input, due, at, tries, forgiven, begun, state, reason, otherwise, trace) values ('payments', 'main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaba.1', 'main_aaaaaaaaaaaaa', 'payments', 'charge', E'\\xde0003a56f7264657207a563656e7473d3000000000000005aa26174d6ff00000000', '2027-01-10 07:50:23.837437+00', NULL, '0', '0', 'false', 'waiting', NULL, E'\\xde0001a563616c6c7391de0002ab7061727469636970616e74a66d61696c6572a96f7065726174696f6ede0002a46e616d65a663616e63656ca461726773c600000022de0003a56f7264657207a563656e7473d3000000000000005aa26174d6ff00000000', '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}');
insert into verdict.call (participant, key, group_id, called, operation, input, due, at, tries, forgiven, begun, state, reason, otherwise, trace) values ('payments', 'main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaba.2', 'main_aaaaaaaaaaaaa', 'payments', 'remind', E'\\xde0003a56f7264657207a563656e7473d3000000000000005aa26174d6ff00000000', '2100-01-01 00:00:00.007+00', '2100-01-01 00:00:00.007+00', '0', '0', 'false', 'waiting', NULL, NULL, '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}');
insert into verdict.call (participant, key, group_id, called, operation, input, due, at, tries, forgiven, begun, state, reason, otherwise, trace) values ('payments', 'main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaba.3', 'main_aaaaaaaaaaaaa', 'payments', 'charge', E'\\xde0003a56f7264657207a563656e7473d3000000000000005aa26174d6ff00000000', '2027-01-10 07:50:23.851826+00', NULL, '1', '0', 'false', 'failed', '{"code": "declined", "message": "The card was declined.", "retryable": false}', NULL, '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}');
insert into verdict.call (participant, key, group_id, called, operation, input, due, at, tries, forgiven, begun, state, reason, otherwise, trace) values ('payments', 'main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaba.4', 'main_aaaaaaaaaaaaa', 'payments', 'charge', E'\\x', '2027-01-10 07:50:23.852656+00', NULL, '0', '0', 'false', 'discarded', '{"code": "declined", "message": "The card was declined.", "retryable": false}', NULL, '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}');
insert into verdict.call (participant, key, group_id, called, operation, input, due, at, tries, forgiven, begun, state, reason, otherwise, trace) values ('payments', 'main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaba.5', 'main_aaaaaaaaaaaaa', 'payments', 'cancel', E'\\xde0003a56f7264657207a563656e7473d3000000000000005aa26174d6ff00000000', '2027-01-10 07:50:23.837566+00', NULL, '0', '0', 'false', 'waiting', NULL, E'\\xde0001a77265667573616cde0004a4636f6465a86465636c696e6564a76d657373616765b6546865206361726420776173206465636c696e65642ea9726574727961626c65c2ab7061727469636970616e74a66d61696c6572', '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}');
insert into verdict.call (participant, key, group_id, called, operation, input, due, at, tries, forgiven, begun, state, reason, otherwise, trace) values ('payments', 'main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaba.6', 'main_aaaaaaaaaaaaa', 'mailer', 'send', E'\\xde0003a56f7264657207a563656e7473d3000000000000005aa26174d6ff00000000', '2027-01-10 07:50:23.837571+00', '2100-01-01 00:00:00.007+00', '0', '0', 'false', 'waiting', NULL, NULL, '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}');
insert into verdict.call (participant, key, group_id, called, operation, input, due, at, tries, forgiven, begun, state, reason, otherwise, trace) values ('payments', 'main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaba.7', 'main_aaaaaaaaaaaaa', 'printer', 'print', E'\\xde0003a56f7264657207a563656e7473d3000000000000005aa26174d6ff00000000', '2027-01-10 07:50:23.837575+00', NULL, '0', '0', 'false', 'waiting', NULL, NULL, '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}');
insert into verdict.call (participant, key, group_id, called, operation, input, due, at, tries, forgiven, begun, state, reason, otherwise, trace) values ('payments', 'main_aaaaaaaaaaaaa_aaaaaab_checkout_oaaaaaaaaaaaaaaaaaaba.8', 'main_aaaaaaaaaaaaa', 'payments', 'charge', E'\\xde0003a56f7264657207a563656e7473d3000000000000005aa26174d6ff00000000', '2027-01-10 07:50:23.853802+00', NULL, '1', '0', 'false', 'failed', '{"code": "operator-aborted", "message": "alice (cli): wrong card", "lastError": "The card was declined.", "retryable": false}', NULL, '{"tracestate": "shop=1", "traceparent": "00-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-bbbbbbbbbbbbbbbb-01"}');
insert into verdict.floor (participant, group_id, epoch) values ('payments', 'copy_aaaaaaaaaaaaa', '0000001');
insert into verdict.floor (participant, group_id, epoch) values ('payments', 'other_aaaaaaaaaaaaa', '0000007');
insert into verdict.schedule (participant, group_id, name, text, last) values ('payments', '', 'closeBooks', '', '2026-01-01 03:00:00+00');
insert into verdict.schedule (participant, group_id, name, text, last) values ('payments', 'main_aaaaaaaaaaaaa', 'closeBooks', '0 3 * * * UTC', '2026-01-01 03:00:00+00');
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
CREATE OR REPLACE FUNCTION verdict.defer_again()
 RETURNS trigger
 LANGUAGE plpgsql
 SET enable_seqscan TO 'off'
AS $function$
  declare wanted text := current_setting('verdict.marker', true);
  begin
    if tg_name = 'forget' then
      delete from verdict.marker where ctid = new.ctid;
    elsif starts_with(wanted, '{') then
      execute format('set constraints verdict.verdict_marker, %s deferred', (
        select string_agg(format('%s.%I', connamespace::regnamespace, conname), ',') from pg_constraint where oid = any(wanted::oid[])));
      insert into verdict.marker default values;
      set local verdict.marker = queued;
    else
      set local verdict.marker = '';
    end if;
    return null;
  end $function$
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
CREATE TRIGGER forget AFTER INSERT ON verdict.marker FOR EACH ROW EXECUTE FUNCTION verdict.defer_again(); alter table verdict.marker enable always trigger forget;
CREATE CONSTRAINT TRIGGER verdict_marker AFTER INSERT ON verdict.marker DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION verdict.defer_again(); alter table verdict.marker enable always trigger verdict_marker;
