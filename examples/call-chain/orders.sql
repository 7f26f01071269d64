create table orders (id uuid primary key, tenant text not null, sku text not null, quantity integer not null);
