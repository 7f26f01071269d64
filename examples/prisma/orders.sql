create table "Order" (id serial primary key, "eventId" text not null);
