-- source: https://github.com/smileboy0014/hhplus-concert
-- publisher: Sends INIT rows with fewer than three retries. The key is the reservation ID in the payload.
-- table: outbox
-- asks: on_delivery key
-- answer: where: retry_count < 3
-- answer: key: {sql: "json_unquote(json_extract(payload, '$.reservationInfo.reservationId'))"}
-- sends: 14 15
-- marks: status=DONE
-- key: 7
create table outbox (outbox_id bigint auto_increment primary key, created_at datetime(6), updated_at datetime(6), message_id
    varchar(255), payload text, retry_count int not null, status enum('DONE','FAIL','INIT'), type enum('PAYMENT'));
insert into outbox select i, created, coalesce(sent, created), uuid(), concat('{"n":', i, ',"reservationInfo":{"reservationId":7}}'),
    case when i in (12, 13) then 3 when i = 14 then 1 else 0 end, case when i < 12 then 'DONE' when i = 12 then 'FAIL' else 'INIT' end,
    'PAYMENT' from seed;
