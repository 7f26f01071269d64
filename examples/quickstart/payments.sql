create table account (id text primary key, cents integer not null);
insert into account values ('anna', 1000);
