create table accounts (customer text primary key, cents int not null);
insert into accounts values ('first', 50), ('second', 50);
