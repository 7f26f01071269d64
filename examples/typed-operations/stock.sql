create table items (sku text primary key, free int not null);
insert into items values ('mug', 1);
