create table items (tenant text, sku text, cents integer not null, free integer not null, primary key (tenant, sku));
create table reservations (id uuid primary key, tenant text not null, sku text not null, quantity integer not null);
insert into items select unnest(array['acme', 'globex', 'hooli', 'initech']), 'mug', 900, 1000000;
