create table accounts (seller text primary key, cents integer not null);
create table entries (id serial primary key, payout integer not null, cents integer not null);

insert into accounts values ('anna', 10000000);
