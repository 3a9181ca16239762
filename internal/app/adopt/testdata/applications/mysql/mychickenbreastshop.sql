-- source: https://github.com/GroovyArea/MyChickenBreastShop
-- publisher: Handles every row, and deletes it.
-- table: OUTBOX-ORDER
-- sends: 13 14 15
-- marks: nothing
-- type: Placed
-- key: 7
-- asks: delivered
-- answer: delivered: delete
create table `OUTBOX-ORDER` (id int auto_increment primary key, aggregate_id varchar(40) not null, aggregate_type varchar(50) not
    null, event_type varchar(50) not null, payload text not null);
insert into `OUTBOX-ORDER` select i, '7', 'order', 'Placed', body from seed where i > 12;
