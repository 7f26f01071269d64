create table "Event" (id text primary key, seats integer not null);
create table "Ticket" (id serial primary key, "eventId" text not null);
insert into "Event" values ('concert', 2);
