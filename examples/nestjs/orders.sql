create table orders (id serial primary key, sku text not null, quantity integer not null);
