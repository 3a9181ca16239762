create table orders (id text primary key, invoices int not null default 0);
