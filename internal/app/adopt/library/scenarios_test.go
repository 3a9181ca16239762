package library_test

import (
	"fmt"
	"maps"
	"slices"
)

var scenarios = slices.Concat(modulithScenarios, capScenarios, eventuateScenarios, dotnetScenarios, jvmScenarios, watermillScenarios, jobScenarios)

const (
	past   = `'2024-05-06 07:08:09'`
	later  = `'2024-05-06 07:08:10'`
	future = `'2037-01-01 00:00:00'`
)

func uuid(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", n) }

// id returns a UUID as a SQL literal.
func id(n int) string { return "'" + uuid(n) + "'" }

func topic(name string) map[string]string { return map[string]string{"topic": name} }

func with(base map[string]string, pairs ...string) map[string]string {
	headers := maps.Clone(base)
	for pair := range slices.Chunk(pairs, 2) {
		headers[pair[0]] = pair[1]
	}
	return headers
}

const (
	externalizer    = `'org.springframework.modulith.events.support.DelegatingEventExternalizer.externalize(java.lang.Object)'`
	externalizer21  = `'org.springframework.modulith.events.support.EventExternalizerModuleListener.externalize(java.lang.Object)'`
	modulithColumns = `id $UUID primary key, listener_id varchar(512), event_type varchar(512), serialized_event varchar(4000), publication_date $INSTANT, completion_date $INSTANT`
)

// typed returns the headers of a Spring Modulith event.
func typed(class, target string) map[string]string {
	return map[string]string{"__TypeId__": class, "topic": target}
}

var modulithScenarios = []scenario{{
	name: "modulith-1", library: "Spring Modulith", servers: "postgres", table: "event_publication",
	script: `create table event_publication (` + modulithColumns + `);
		insert into event_publication values
		(` + id(1) + `, ` + externalizer + `, 'shop.Booked', '{"room":7,"n":2}', ` + later + `, null),
		(` + id(2) + `, ` + externalizer + `, 'shop.Booked', '{"room":7,"n":1}', ` + past + `, null),
		(` + id(3) + `, ` + externalizer + `, 'shop.Opened', '{}', ` + past + `, null),
		(` + id(4) + `, 'shop.Invoices.on(shop.Booked)', 'shop.Booked', 'listener', ` + past + `, null),
		(` + id(5) + `, ` + externalizer + `, 'shop.Booked', 'recent', ` + future + `, null)`,
	answers: map[string]string{
		"topic": `{sql: "case event_type when 'shop.Booked' then 'bookings' when 'shop.Opened' then 'Opened' end"}`,
		"key":   `{sql: "case event_type when 'shop.Booked' then serialized_event::json ->> 'room' else '' end"}`,
	},
	differences: []string{"library-sends", "completion-mode"},
	messages: []message{
		{uuid(2), "7", `{"room":7,"n":1}`, typed("shop.Booked", "bookings")}, {uuid(1), "7", `{"room":7,"n":2}`, typed("shop.Booked", "bookings")}, {uuid(3), "", `{}`, typed("shop.Opened", "Opened")},
	},
	state: `select serialized_event from event_publication where completion_date is null`, want: "listener recent",
}, {
	name: "modulith-2", library: "Spring Modulith", servers: "postgres mysql", table: "PUBLICATIONS",
	script: `create table [PUBLICATIONS] ([ID] $UUID primary key, [LISTENER_ID] varchar(512), [EVENT_TYPE] varchar(512), [SERIALIZED_EVENT] varchar(4000),
		[PUBLICATION_DATE] $INSTANT, [COMPLETION_DATE] $INSTANT, [STATUS] varchar(20), [COMPLETION_ATTEMPTS] int, [LAST_RESUBMISSION_DATE] $INSTANT);
		insert into [PUBLICATIONS] values
		(` + id(1) + `, ` + externalizer21 + `, 'E', '1', ` + past + `, null, 'PUBLISHED', 1, ` + past + `),
		(` + id(2) + `, ` + externalizer21 + `, 'E', '2', ` + past + `, null, 'FAILED', 1, ` + past + `),
		(` + id(3) + `, ` + externalizer + `, 'E', '3', ` + past + `, null, null, null, null),
		(` + id(4) + `, ` + externalizer21 + `, 'E', '4', ` + past + `, ` + later + `, 'COMPLETED', 1, ` + past + `),
		(` + id(5) + `, 'shop.Mails.on(E)', 'E', '5', ` + past + `, null, 'PROCESSING', 1, ` + past + `)`,
	answers:  map[string]string{"topic": `{sql: "'events'"}`, "key": "(none)"},
	messages: []message{{uuid(1), "", "1", typed("E", "events")}, {uuid(2), "", "2", typed("E", "events")}, {uuid(3), "", "3", typed("E", "events")}},
	state:    `select [SERIALIZED_EVENT] from [PUBLICATIONS] where [STATUS] = 'COMPLETED' and [COMPLETION_DATE] is not null`, want: "1 2 3 4",
}, {
	name: "modulith-archive", library: "Spring Modulith", servers: "postgres", table: "moved",
	script: `create table moved (` + modulithColumns + `);
		create table moved_archive (` + modulithColumns + `);
		insert into moved_archive values (` + id(1) + `, ` + externalizer + `, 'E', '1', ` + past + `, ` + later + `);
		insert into moved values (` + id(2) + `, ` + externalizer + `, 'E', '2', ` + past + `, null), (` + id(3) + `, 'Mails.on', 'E', '3', ` + past + `, null)`,
	answers:     map[string]string{"topic": "event_type", "key": "(none)"},
	differences: []string{"completion-mode"},
	messages:    []message{{uuid(2), "", "2", typed("E", "E")}},
	state:       `select serialized_event from moved`, want: "3",
}, {
	name: "modulith-own-listener", library: "Spring Modulith", servers: "postgres", table: "listened",
	script: `create table listened (` + modulithColumns + `);
		insert into listened values (` + id(1) + `, 'Sender.on', 'E', '1', ` + past + `, null), (` + id(2) + `, 'Mails.on', 'E', '2', ` + past + `, null)`,
	answers:  map[string]string{"where": "listener_id = 'Sender.on'", "topic": "event_type", "key": "(none)"},
	messages: []message{{uuid(1), "", "1", typed("E", "E")}},
	state:    `select serialized_event from listened where completion_date is null`, want: "2",
}}

const capColumns = `([Id] bigint primary key, [Version] varchar(20), [Name] varchar(200), [Content] text, [Retries] int, [Added] $LOCAL, [ExpiresAt] $LOCAL, [StatusName] varchar(40))`

var capScenarios = []scenario{{
	name: "cap", library: "CAP", servers: "postgres mysql mariadb sqlite", table: `"cap.published"`,
	script: `create table [cap.published] ` + capColumns + `;
		insert into [cap.published] values
		(1, 'v1', 'order.placed', '{"Headers":{"cap-callback-name":null,"cap-msg-id":"1","cap-msg-type":"Order"},"Value":{"Total":1.10,"A":{"x":null},"Value":"\u0022é"}}', 0, ` + past + `, null, 'Scheduled'),
		(2, 'v1', 'order.paid', '{"Headers":{"cap-kafka-key":"k","cap-msg-id":"2"},"Value":"text"}', 3, ` + past + `, ` + future + `, 'Failed'),
		(3, 'v1', 'order.gone', '{"Headers":{"cap-kafka-key":"k","cap-msg-id":"3"},"Value":null}', 0, ` + past + `, null, 'Scheduled'),
		(4, 'v1', 'x', '{}', 50, ` + past + `, ` + future + `, 'Failed'),
		(5, 'v1', 'x', '{}', 0, ` + past + `, ` + future + `, 'Delayed'),
		(6, 'v2', 'x', '{}', 0, ` + past + `, null, 'Scheduled'),
		(7, 'v1', 'x', '{}', 0, ` + future + `, null, 'Scheduled')`,
	answers:     map[string]string{"where": ""},
	differences: []string{"library-sends", "partitioner"},
	messages: []message{
		{"1", "1", `{"Total":1.10,"A":{"x":null},"Value":"\u0022é"}`, with(topic("order.placed"), "cap-msg-id", "1", "cap-msg-type", "Order")},
		{"2", "k", `"text"`, with(topic("order.paid"), "cap-msg-id", "2", "cap-kafka-key", "k")},
		{"3", "k", ``, with(topic("order.gone"), "cap-msg-id", "3", "cap-kafka-key", "k")},
	},
	state: `select [Id] from [cap.published] where [StatusName] = 'Succeeded' and [ExpiresAt] > ` + past + ` and [ExpiresAt] <> ` + future, want: "1 2 3",
}, {
	name: "cap-camel-case", library: "CAP", servers: "postgres mysql", table: "published",
	script: `create table published ` + capColumns + `;
		insert into published values (1, 'v7', 'a', '{"headers":{"cap-msg-id":"1"},"value":{"b":1,"a":2}}', 0, ` + past + `, null, 'Scheduled')`,
	messages: []message{{"1", "1", `{"b":1,"a":2}`, with(topic("a"), "cap-msg-id", "1")}},
	state:    `select [StatusName] from published`, want: "Succeeded",
}}

const eventuateColumns = `destination text, headers text, payload text, published smallint default 0, message_partition smallint, creation_time bigint`

var eventuateScenarios = []scenario{{
	name: "eventuate", library: "Eventuate Tram", servers: "postgres mysql mariadb", table: "message",
	script: `create table message (id varchar(255) primary key, ` + eventuateColumns + `);
		insert into message values
		('018f-1', 'Order', '{"ID":"018f-1"}', '{}', 1, null, 1715700000000),
		('018f-2', 'Order', '{"PARTITION_ID":"42","ID":"018f-2"}', '{"a":"b"}', 0, null, 1715700000000),
		('018f-3', 'commands', '{"ID":"018f-3"}', '{}', 0, null, 1715700000000)`,
	messages: []message{
		{"018f-2", "42", `{"payload":"{\"a\":\"b\"}","headers":{"PARTITION_ID":"42","ID":"018f-2"}}`, topic("Order")},
		{"018f-3", "018f-3", `{"payload":"{}","headers":{"ID":"018f-3"}}`, topic("commands")},
	},
	state: `select id from message where published = 1`, want: "018f-1 018f-2 018f-3",
}, {
	name: "eventuate-database-id-and-log", library: "Eventuate Tram", servers: "postgres mysql", table: "message0",
	script: `create table message0 (dbid $SERIAL primary key, id text, ` + eventuateColumns + `);
		insert into message0 values (30, '', 'Order', '{}', '0', 0, null, 1715700000000), (31, '', 'Order', '{}', '1', 0, null, 1715700000001)`,
	answers: map[string]string{"event_id": "", "where": "creation_time > 1715700000000"},
	messages: []message{
		{"000000000000001f-0000000000000001", "000000000000001f-0000000000000001", `{"payload":"1","headers":{"ID": "000000000000001f-0000000000000001"}}`, topic("Order")},
	},
	state: `select dbid from message0 where published = 0`, want: "30",
}}

const brighterColumns = `MessageId varchar(255) not null unique, Topic varchar(255), MessageType varchar(32), Timestamp $INSTANT, CorrelationId varchar(255),
	ReplyTo varchar(255), ContentType varchar(128), PartitionKey varchar(128), Dispatched $INSTANT, HeaderBag text`

var dotnetScenarios = []scenario{{
	name: "masstransit", library: "MassTransit", servers: "postgres mysql", table: "OutboxMessage",
	script: `create table [OutboxMessage] ([SequenceNumber] $SERIAL primary key, [EnqueueTime] $INSTANT, [SentTime] $INSTANT, [Headers] text, [Properties] text,
		[InboxMessageId] $UUID, [OutboxId] $UUID, [MessageId] $UUID not null, [ContentType] varchar(256), [MessageType] text, [Body] text, [DestinationAddress] varchar(256));
		insert into [OutboxMessage] values
		(1, null, ` + past + `, '{"tenant":"a"}', '{"RMQ-Exchange":"Shop:Placed"}', null, ` + id(9) + `, ` + id(1) + `, 'application/vnd.masstransit+json', 'urn:message:Shop:Placed', '{"message":1}', 'rabbitmq://host/Shop:Placed'),
		(2, null, ` + past + `, null, '{"RMQ-Exchange":"pay","RMQ-RoutingKey":"eu"}', null, ` + id(9) + `, ` + id(2) + `, 'application/vnd.masstransit+json', 'urn:message:Shop:Pay', '{"message":2}', 'rabbitmq://host/pay?type=direct'),
		(3, null, ` + past + `, null, '{"RMQ-Exchange":"pay"}', ` + id(8) + `, null, ` + id(3) + `, 'application/json', 'T', 'consumer', 'rabbitmq://host/pay'),
		(4, ` + future + `, ` + past + `, null, '{"RMQ-Exchange":"pay"}', null, ` + id(7) + `, ` + id(4) + `, 'application/json', 'T', 'delayed', 'rabbitmq://host/pay')`,
	differences: []string{"other-tables", "transport"},
	messages: []message{
		{uuid(1), uuid(9), `{"message":1}`, map[string]string{"tenant": "a", "exchange": "Shop:Placed"}},
		{uuid(2), uuid(9), `{"message":2}`, map[string]string{"exchange": "pay", "routing_key": "eu"}},
	},
	state: `select [Body] from [OutboxMessage]`, want: "consumer delayed",
}, {
	name: "brighter-10", library: "Brighter", servers: "postgres mysql mariadb sqlite", table: "outbox",
	script: `create table outbox (Id $SERIAL primary key, ` + brighterColumns + `, Body text, Source varchar(255), Type varchar(255), Subject varchar(255), TraceParent varchar(255));
		insert into outbox values
		(1, 'a', 'orders', 'MT_EVENT', '2024-05-06 07:08:09.120', 'c', '', 'application/json', 'k', null, '{"tenant":"t","Topic":"old"}', '1', 'urn:shop', 'placed', null, '00-1'),
		(2, 'b', 'orders', 'MT_EVENT', ` + past + `, 'c', '', 'application/json', 'k', ` + later + `, '{}', '2', 'urn:shop', 'placed', null, null),
		(3, 'c', 'orders', 'MT_EVENT', ` + future + `, 'c', '', 'application/json', 'k', null, '{}', '3', 'urn:shop', 'placed', null, null)`,
	differences: []string{"library-sends", "partitioner"},
	messages: []message{{"a", "k", "1", with(topic("orders"), "tenant", "t", "MessageType", "MT_EVENT", "Topic", "orders", "MessageId", "a",
		"TimeStamp", "05/06/2024 07:08:09", "ContentType", "application/json", "CorrelationId", "c", "PartitionKey", "k", "x-delay", "0", "HandledCount", "0",
		"ce_id", "a", "ce_specversion", "1.0", "ce_type", "placed", "ce_source", "urn:shop", "ce_time", "2024-05-06T07:08:09.120Z", "ce_traceparent", "00-1",
		"content-type", "application/json")}},
	state: `select MessageId from outbox where Dispatched is null`, want: "c",
}, {
	name: "brighter-9", library: "Brighter", servers: "mysql", table: "outbox9",
	script: `create table outbox9 (` + brighterColumns + `, Body $BYTES, CreatedID $SERIAL unique, primary key (MessageId));
		insert into outbox9 values ('a', 'orders', 'MT_COMMAND', ` + past + `, null, null, null, null, null, '{}', x'ff00', 1)`,
	differences: []string{"headers"},
	messages:    []message{{"a", "", "\xff\x00", with(topic("orders"), "MessageType", "MT_COMMAND", "Topic", "orders", "MessageId", "a")}},
	state:       `select MessageId from outbox9 where Dispatched is not null`, want: "a",
}}

const kafkaHandler = `'io.namastack.outbox.kafka.KafkaOutboxHandler#handle(java.lang.Object,io.namastack.outbox.handler.OutboxRecordMetadata)'`

var jvmScenarios = []scenario{{
	name: "debezium", library: "Debezium's outbox event router", servers: "postgres mysql", table: "outboxevent",
	script: `create table outboxevent (id $UUID primary key, aggregatetype varchar(255), aggregateid varchar(255), type varchar(255), payload text);
		insert into outboxevent values (` + id(1) + `, 'Order', '42', 'Placed', '{}')`,
	answers:     map[string]string{"order": "id", "from": "earliest"},
	differences: []string{"reads-log", "converters"},
	messages:    []message{{uuid(1), "42", "{}", topic("outbox.event.Order")}},
	state:       `select payload from outboxevent`, want: "{}",
}, {
	name: "gruelbox", library: "gruelbox transaction-outbox", servers: "postgres mysql", table: "txno_outbox",
	script: `create table txno_outbox (id varchar(36) primary key, invocation text, nextAttemptTime $INSTANT, attempts int, blocked boolean, version int,
		uniqueRequestId varchar(250) unique, processed boolean, topic varchar(250) not null default '*', seq bigint);
		insert into txno_outbox values
		('a', '1', ` + past + `, 0, false, 1, null, false, '*', null), ('c', '2', ` + past + `, 0, false, 1, null, false, 't', 1), ('b', '3', ` + past + `, 0, false, 1, 'r', false, 't', 2),
		('d', '4', ` + past + `, 5, true, 6, null, false, '*', null), ('e', '5', ` + future + `, 0, false, 1, null, false, '*', null)`,
	answers:     map[string]string{"payload": "invocation"},
	differences: []string{"invocations"},
	messages:    []message{{"a", "", "1", nil}, {"c", "t", "2", nil}, {"b", "t", "3", nil}},
	state:       `select id from txno_outbox where not processed`, want: "d e",
}, {
	name: "namastack", library: "namastack-outbox", servers: "postgres mysql", table: "outbox_record",
	script: `create table outbox_record (id varchar(255) primary key, status varchar(20), record_key varchar(255), record_type varchar(255), payload text, context text,
		created_at $INSTANT, completed_at $INSTANT, failure_count int, failure_reason varchar(1000), next_retry_at $INSTANT, partition_no int, handler_id varchar(1000));
		insert into outbox_record values
		('b', 'NEW', 'k', 'T', '1', '{"a":"b"}', ` + past + `, null, 0, null, ` + past + `, 3, ` + kafkaHandler + `),
		('a', 'NEW', 'k', 'T', '2', null, ` + later + `, null, 0, null, ` + past + `, 3, ` + kafkaHandler + `),
		('c', 'NEW', 'k', 'T', '3', null, ` + past + `, null, 0, null, ` + past + `, 3, 'shop.Mails#on(T)'),
		('d', 'FAILED', 'l', 'T', '4', null, ` + past + `, null, 3, 'refused', ` + past + `, 4, ` + kafkaHandler + `)`,
	answers:     map[string]string{"topic": ""},
	differences: []string{"handlers", "other-handlers"},
	messages:    []message{{"b", "k", "1", topic("outbox-events")}, {"a", "k", "2", topic("outbox-events")}},
	state:       `select id from outbox_record where status = 'COMPLETED' and completed_at is not null`, want: "a b",
}}

const (
	watermillColumns = `uuid varchar(36), created_at $INSTANT, payload json, metadata json`
	envelope         = `'{"destination_topic":"orders","uuid":"inner","payload":"/wA=","metadata":{"a":"b"}}'`
)

var (
	forwarded          = []message{{"inner", "", "\xff\x00", with(topic("orders"), "a", "b", "_watermill_message_uuid", "inner")}}
	watermillScenarios = []scenario{{
		// Row 1 follows row 2, because its transaction began later.
		name: "watermill", library: "Watermill's SQL Pub/Sub", servers: "postgres", table: "watermill_out",
		script: `create table watermill_out ([offset] bigserial unique, ` + watermillColumns + `, transaction_id xid8, primary key (transaction_id, [offset]));
			create table watermill_offsets_out (consumer_group varchar(255) primary key, offset_acked bigint, last_processed_transaction_id xid8);
			insert into watermill_offsets_out values ('forwarder', 2, '10');
			insert into watermill_out values (1, 'u1', default, ` + envelope + `, '{}', '11'), (2, 'u2', default, ` + envelope + `, '{}', '10')`,
		answers:     map[string]string{"from": "earliest"},
		differences: []string{"other-tables", "no-key"},
		messages:    forwarded,
		state:       `select row_id from outbox_row_done where row_id in ('1', '2')`, want: "1",
	}, {
		name: "watermill", library: "Watermill's SQL Pub/Sub", servers: "mysql mariadb", table: "watermill_out",
		script: `create table watermill_out ([offset] $SERIAL primary key, ` + watermillColumns + `);
			create table watermill_offsets_out (consumer_group varchar(255) primary key, offset_acked bigint, offset_consumed bigint);
			insert into watermill_offsets_out values ('', 1, 1), ('audit', 2, 2);
			insert into watermill_out values (1, 'u1', default, ` + envelope + `, '{}'), (2, 'u2', default, ` + envelope + `, '{}')`,
		answers:  map[string]string{"where": "[offset] > (select offset_acked from watermill_offsets_out where consumer_group = '')", "from": "earliest"},
		messages: forwarded,
		state:    `select row_id from outbox_row_done where row_id in ('1', '2')`, want: "2",
	}, {
		name: "watermill-queue", library: "Watermill's SQL queue", servers: "postgres", table: "watermill_mail",
		script: `create table watermill_mail ([offset] serial primary key, ` + watermillColumns + `, acked boolean not null);
			insert into watermill_mail values (1, 'u1', default, '1', '{}', true), (2, 'u2', default, '2', '{"a":"b"}', false),
			(3, 'u3', default, '3', '{"_watermill_delayed_until":"2099-01-01T00:00:00Z"}', false)`,
		messages: []message{{"u2", "", "2", with(topic("mail"), "a", "b", "_watermill_message_uuid", "u2")}},
		state:    `select uuid from watermill_mail where not acked`, want: "u3",
	}}
)

var jobScenarios = []scenario{{
	name: "river", library: "River", servers: "postgres", table: "river_job",
	answers: map[string]string{"where": ""},
	script: `create type river_job_state as enum ('available', 'completed', 'discarded', 'pending', 'retryable', 'running', 'scheduled');
		create table river_job (id bigserial primary key, args jsonb, state river_job_state, scheduled_at timestamptz, finalized_at timestamptz, kind text default 'mail',
		queue text default 'default', attempt smallint default 0, max_attempts smallint default 25, check ((finalized_at is null) = (state not in ('completed', 'discarded'))));
		insert into river_job values (1, '1', 'available', ` + past + `, null), (2, '2', 'retryable', ` + past + `, null), (3, '3', 'scheduled', ` + future + `, null),
		(4, '4', 'pending', ` + past + `, null), (5, '5', 'running', ` + past + `, null), (6, '6', 'discarded', ` + past + `, ` + past + `)`,
	differences: []string{"jobs"},
	messages:    []message{{"", "", "1", topic("default")}, {"", "", "2", topic("default")}},
	state:       `select id from river_job where state = 'completed'`, want: "1 2",
}, {
	name: "delayed-job", library: "delayed_job", servers: "postgres mysql sqlite", table: "delayed_jobs",
	script: `create table delayed_jobs (id $SERIAL primary key, handler text, run_at $LOCAL, locked_at $LOCAL, failed_at $LOCAL, locked_by varchar(255), queue varchar(255),
		last_error text, attempts int default 0, priority int default 0);
		insert into delayed_jobs (id, handler, run_at, locked_at, failed_at, queue) values (1, '1', ` + past + `, null, null, 'mail'), (2, '2', ` + past + `, ` + past + `, null, null),
		(3, '3', ` + past + `, ` + future + `, null, null), (4, '4', ` + past + `, null, ` + past + `, null), (5, '5', ` + future + `, null, null, null)`,
	differences: []string{"jobs"},
	messages:    []message{{"", "", "1", map[string]string{"queue": "mail"}}, {"", "", "2", nil}},
	state:       `select id from delayed_jobs`, want: "3 4 5",
}, {
	name: "good-job", library: "GoodJob", servers: "postgres", table: "good_jobs",
	script: `create table good_jobs (id uuid primary key, serialized_params jsonb, scheduled_at timestamp, finished_at timestamp, locked_by_id uuid,
		performed_at timestamp, queue_name text default 'default', job_class text);
		insert into good_jobs values (` + id(1) + `, '1', ` + past + `, null, null), (` + id(2) + `, '2', ` + future + `, null, null), (` + id(3) + `, '3', ` + past + `, null, ` + id(9) + `)`,
	differences: []string{"jobs"},
	messages:    []message{{uuid(1), "", "1", topic("default")}},
	state:       `select serialized_params::text from good_jobs where finished_at is null`, want: "2 3",
}, {
	name: "solid-queue", library: "Solid Queue", servers: "postgres mysql sqlite", table: "solid_queue_jobs",
	script: `create table solid_queue_jobs (id $SERIAL primary key, arguments text, queue_name varchar(255) default 'default', class_name varchar(255),
		active_job_id varchar(255), finished_at $LOCAL, concurrency_key varchar(255));
		create table solid_queue_ready_executions (id $SERIAL primary key, job_id bigint unique);
		insert into solid_queue_jobs (id, arguments) values (1, 'blocked'), (2, 'ready');
		insert into solid_queue_ready_executions values (1, 2)`,
	differences: []string{"jobs"},
	messages:    []message{{"", "", "ready", topic("default")}},
	state:       `select arguments from solid_queue_jobs where finished_at is null`, want: "blocked",
}}
