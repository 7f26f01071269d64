create table accounts (tenant text primary key, cents integer not null);
create table charges (id uuid primary key, tenant text not null, cents integer not null);
insert into accounts select unnest(array['acme', 'globex', 'hooli', 'initech']), 90000000;
