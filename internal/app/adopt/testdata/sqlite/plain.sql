-- events
create table events (id integer primary key, topic text not null, key text, payload blob not null, sent_at text);
