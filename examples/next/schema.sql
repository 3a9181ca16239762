create table websites (url text primary key, category text);
