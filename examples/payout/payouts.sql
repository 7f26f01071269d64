create table payouts (
  id integer primary key,
  seller text not null,
  cents integer not null check (cents > 0),
  state text not null default 'requested' -- then debited, and finally paid, refunded or rejected
);
