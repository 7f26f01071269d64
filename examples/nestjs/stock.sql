create table items (sku text primary key, free integer not null);
insert into items values ('mug', 10);
