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
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_o424oaqvt7stui6mrm2jq', 'orders', 'committed', '731', 'zufcw2j7osyu6gzwykizdgmvou', 'e644rb33ka2fekn7py3a', NULL, NULL, '2027-01-10 07:50:45.969475+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_octzwymfcl4np5pqpii3q', 'orders', 'committed', '738', 'tjs26uqtwzpntcokuh3jp4xsn4', 'ftd3bkdcjvodmygdvonq', NULL, NULL, '2027-01-10 07:50:45.99918+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_od6usuyzfd45f6f6jxdqa', 'orders', 'committed', '736', 'ejadleli54s6k5vlw3acsdklpa', 'rpsco7j25kzka5qep5oa', NULL, NULL, '2027-01-10 07:50:45.990834+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_oevav7nydpq6oiyn7updq', 'orders', 'committed', '734', 'ehfzosdqwevpez32rv3r3csj2i', '4z3t43gc2emxilwqn4ea', NULL, NULL, '2027-01-10 07:50:45.978812+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_ofdhtuorllmjls3nomlra', 'orders', 'committed', '735', '2rs2ov32lnzwuhq7fcca3l3dli', 'bvdmhixpvanp3hp32dca', NULL, NULL, '2027-01-10 07:50:45.983307+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_oirkqdrnb6kevfporrzaq', 'orders', 'committed', '737', 'riocfo7ijclmgqvblhhwbztwly', '7xeynbrjnw3zknxplgmq', NULL, NULL, '2027-01-10 07:50:45.993506+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_ojqhfpv2whnbbegzb3bgq', 'orders', 'committed', '733', 'sbunptxxiv6tmd4h7jh5u7vh7q', 'lkfoho7lb4kd5ywlc2qa', NULL, NULL, '2027-01-10 07:50:45.976161+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_os4lnlfo3v6plnodvqhwq', 'orders', 'committed', '732', 'ketmj3lizs7ceb7bmr33f2ndbu', '5u24u3sc4wwihkzfo3qa', NULL, NULL, '2027-01-10 07:50:45.972728+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_ovqnp53cem372vsephmlq', 'orders', 'committed', '728', '3qwgd5kmq433ls3yzhj25h5dhi', 'zkqj27n26mgbdypwmmvq', NULL, NULL, '2027-01-10 07:50:45.955895+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_oxvqpy2dy5srn6r7f7mba', 'orders', 'committed', '729', 'gjz7yqdghhg573kxjouxroczcy', 'xgm5getgp2tyac4vkowq', NULL, NULL, '2027-01-10 07:50:45.962548+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_oxxsyhyt34ilcasmwqria', 'orders', 'committed', '739', 'mul6utvuqoejf7afscgfonz5hu', 'h7dfteazkquvvthxcnua', NULL, NULL, '2027-01-10 07:50:46.001186+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_ozfh3gpnh5eihyuhmkpsa', 'orders', 'committed', '740', 'i2jqepusxowieppyr2w6kbitaq', 'qamnghwqm26zaah65cpq', NULL, NULL, '2027-01-10 07:50:46.004933+00', 'lone');
insert into verdict.branch (id, participant, state, xid, digest, token, results, trace, written_at, mode) values ('main_testabrcqangg_aaaaaab_orders_ozp7skvqfleg4kv7hvvmq', 'orders', 'committed', '730', 'gxqsbghfnwjsojvjlwq5q5hjja', '5a2htols54nd4v4bs2aq', NULL, NULL, '2027-01-10 07:50:45.966051+00', 'lone');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.959037+00', E'\\x81e5b96de5c78aac879feb0a58d0fb5f3d25cd20892d9d7913fecc61ec9e38c0', E'\\xa978887e4b379e266086b693de95ed2c213faa52312641c8ad68f9ef97326df9', 'main_testabrcqangg_aaaaaab_orders_ovqnp53cem372vsephmlq', E'\\xd40000');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.964062+00', E'\\x660313b9bc6e84989ea3d5de6ba18c93f2b7259fd7946661ae44bb2e0c9555de', E'\\x2c8c17b3e73633d7d16ec169ef2c746473d529b5935c0eeb22cebc27fb37f7ab', 'main_testabrcqangg_aaaaaab_orders_oxvqpy2dy5srn6r7f7mba', E'\\xde0001a46e616d65af61206e756d626572206173206b6579');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.967415+00', E'\\xfca622ac3ab0bde6472e9cb25e3e1d340372eea43d1c88241aa0629b9fe47b57', E'\\x4507cf340efd2746520de4cf45d0a59cee2213283e89aba3847763fcc1e65420', 'main_testabrcqangg_aaaaaab_orders_ozp7skvqfleg4kv7hvvmq', E'\\xde0001a46e616d65ac657363617065642074657874');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.970689+00', E'\\xe988825bfe00ab6f9e0a2c48f0e80f0571a6982cbc9c8e3f94a19404a3e36ef1', E'\\xce8705130e904ee0e2c9cfde52f71aa7e6f1698d9333dc78d9d683e9b13b76ba', 'main_testabrcqangg_aaaaaab_orders_o424oaqvt7stui6mrm2jq', E'\\xde0001a46e616d65af756e736f72746564206669656c6473');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.974328+00', E'\\xe96f9ca3928593cb5296e5353665307fe47347fb594e721b8434a1fc5f2d5f99', E'\\xe278acf1399076ac04ec9311a6aa4ad58d4a9c2dd6714f257a0ff094c18a9c8d', 'main_testabrcqangg_aaaaaab_orders_os4lnlfo3v6plnodvqhwq', E'\\xde000ca46e616d65b36576657279206b696e64206f662076616c7565a76e6f7468696e67c0a76d697373696e67d40000a5666c61677392c3c2a76e756d626572739700ffcb3ff8000000000000cb41f0000000000000cb433fffffffffffffcb8000000000000000cb7ff0000000000000a5746578747393a0a53320e282acda012c787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878a7626967696e747393d3000000000000005ad3ffffffffffffffffcfffffffffffffffffa5646174657393d6ff00000000d7ff1d5353006553f100c70cff3b8b87c0ffffffffffffffffa56279746573c600000003010203a6627566666572c4056279746573a36d6170df00000001a57072696365df00000001a563656e747301a3736574dd00000002a161de0001a16290');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.977303+00', E'\\xa20dc8b01a60c8c9aedf7c1454dadeda5b2652c36270130ea193703924fe766a', E'\\x04b91d512a2ecf8f98e715462219a05c647e6682db5fa29e70fa862e5aa3c6e0', 'main_testabrcqangg_aaaaaab_orders_ojqhfpv2whnbbegzb3bgq', E'\\xde0001a46e616d65a7636c6173736573');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.97987+00', E'\\xbf3d9395109b25209412281e507f6d048802d448023fef8462b16e3dd57a6f82', E'\\xf225d8bf61c39e0f3feca6b2d78d9086ef1a7af66c270c10da54ac206ff57239', 'main_testabrcqangg_aaaaaab_orders_oevav7nydpq6oiyn7updq', E'\\xde0001a46e616d65a96974657261626c6573');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.984379+00', E'\\x19e838e44884c1e916757d5767828b901e3f04352fa7773c8a8e4ec4ce079be7', E'\\xb2160ebb03073c1c66fdbec5a1209d4c079deac7269a26b362743f7f9f6b1725', 'main_testabrcqangg_aaaaaab_orders_ofdhtuorllmjls3nomlra', E'\\xde0001a46e616d65a86120427566666572');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.991745+00', E'\\xe09e68aadd9f4200a7f1ed94b4d1ecc4801a1bcab4686b041685a8c8ce591318', E'\\x0c2f366c13feedc9a38ed7b69670047ef3ab7a6630b176ccbc732d3ddb1f1c5e', 'main_testabrcqangg_aaaaaab_orders_od6usuyzfd45f6f6jxdqa', E'\\xde0001a46e616d65ab6f74686572206279746573');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:45.9956+00', E'\\xb4fe75e8fe67b5f8c1b6bc027ee0f1bf9efd2cfa8a4d5c75f25558c62f0326f9', E'\\xf5bb6de439d34781c16bff8e3c8130dc952763329499ebfe396e4bc95e22aafa', 'main_testabrcqangg_aaaaaab_orders_oirkqdrnb6kevfporrzaq', E'\\xde0002a56275796572de0003a46e616d65a5416c696365a870617373776f7264a668696464656eb028636c6173732920437573746f6d6572d40000aa726563697069656e747391de0003a46e616d65a5416c696365a870617373776f7264a668696464656eb028636c6173732920437573746f6d6572d40000');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:46.00003+00', E'\\xb282319c6d961b1f7c992fe1a9e5cd5c618ddd8049338c8d19c1b683f8c9a841', E'\\x5db0a8fcd2f4c2d8c6ca7da64db70194071e192010b05c41859511e145ba3ab4', 'main_testabrcqangg_aaaaaab_orders_octzwymfcl4np5pqpii3q', E'\\xde0003a46e616d65a5416c696365a870617373776f7264a668696464656eb828636c6173732920657874656e647320437573746f6d6572d40000');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:46.003321+00', E'\\x21a1d62b8f20606a76812563edae86a19e1f8831e504972a52a649d8f4385e5c', E'\\x67fb60743ce304fd32c45e4c4e2e4b7a114b7824c6d8f3374c9c747f09ae5284', 'main_testabrcqangg_aaaaaab_orders_oxxsyhyt34ilcasmwqria', E'\\xde0003a46e616d65a3426f62a870617373776f7264a668696464656eae28636c61737329204d656d626572d40000');
insert into verdict.idempotency_key (expires_at, hash, fingerprint, id, value) values ('2126-12-17 07:50:46.006433+00', E'\\x1ec61e7142db4b3179fed720705451d403c4b86307b14fc0903958a796d45b5c', E'\\xe40607c5933ae345f7ef511daff3c7ac6224caba19f03764bfc6f8ac5abbb5e2', 'main_testabrcqangg_aaaaaab_orders_ozfh3gpnh5eihyuhmkpsa', E'\\x93de0002ba28636c617373292054656d706f72616c2e506c61696e44617465d40000a466726f6daa323032362d30322d3238de0002b928636c617373292054656d706f72616c2e4475726174696f6ed40000a466726f6dde000aa5796561727300a66d6f6e74687300a57765656b7300a46461797300a5686f75727300a76d696e7574657300a77365636f6e647300ac6d696c6c697365636f6e6473cd05dcac6d6963726f7365636f6e647300ab6e616e6f7365636f6e647300de0002be28636c617373292054656d706f72616c2e5a6f6e65644461746554696d65d40000a466726f6dd92d313937302d30312d30315430303a30303a30302d30303a34343a33305b4166726963612f4d6f6e726f7669615d');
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
