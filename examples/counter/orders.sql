create table orders (customer text, sku text, quantity integer not null, primary key (customer, sku));
