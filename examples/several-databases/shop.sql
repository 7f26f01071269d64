create table orders (id int primary key, sku text not null);
