package library

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// watermill-sql 4.1.2: the default schema and offsets adapters for PostgreSQL and MySQL, the queue
// adapters and delayed_postgresql.go. Watermill (03c71504): components/forwarder/envelope.go.
// watermill-kafka (13a6ec76): marshaler.go.
var (
	watermillLog = Library{
		Name:     "Watermill's SQL Pub/Sub",
		columns:  []string{"offset", "uuid", "payload", "metadata"},
		describe: describeWatermillLog,
	}
	watermillQueue = Library{
		Name:     "Watermill's SQL queue",
		columns:  []string{"offset", "uuid", "payload", "metadata", "acked"},
		describe: describeWatermillQueue,
	}
)

const watermillPrefix = "watermill_"

// describeWatermillLog describes a table whose rows never change. Each consumer group has a position
// in a second table.
func describeWatermillLog(d *draft) {
	describeWatermillMessage(d)
	d.Table.Delivered = "note"
	d.Reasons["delivered"] = "other consumer groups read the same rows"

	if offset := findColumn(d.source.Columns, "offset"); !offset.Unique {
		d.differ(Difference{
			Name:     "row-id",
			What:     "the relay identifies a row by its offset alone, and needs a unique index on it",
			Evidence: "Watermill's primary key also contains the transaction ID",
			Fix:      "create unique index concurrently on " + d.source.Quoted + " (" + d.ref("offset") + ")",
		})
	}

	offsets := d.sibling(watermillPrefix + "offsets_" + strings.TrimPrefix(d.source.BareName, watermillPrefix))
	if offsets == "" {
		d.ask("where", "Which rows has the subscriber not sent yet?", "", "the table of offsets was not found", "example: "+d.ref("offset")+" > NUMBER")
		return
	}
	groups := d.distinctIn(offsets, "consumer_group", "")
	group := "" // the default
	if len(groups) == 1 {
		group = groups[0]
	}
	acked := "o.offset_acked >= " + d.ref("offset")
	if d.has("transactionid") {
		acked = "(o.last_processed_transaction_id, o.offset_acked) >= (" + d.ref("transactionid") + ", " + d.ref("offset") + ")"
	}
	d.Table.Where = "not exists (select 1 from " + d.sql.QuoteTable(offsets) + " o where o.consumer_group = " + d.sql.Literal(group) + " and " + acked + ")"
	d.Reasons["where"] = "the rows after the position of the consumer group"
	if len(groups) > 1 {
		quoted := slices.Clone(groups)
		for i := range quoted {
			quoted[i] = d.sql.Literal(groups[i])
		}
		d.ask("where", "Which consumer group does the relay replace?", "", "groups: "+list(quoted), "example: "+d.Table.Where)
	}
	d.differ(Difference{
		Name:     "other-tables",
		What:     "the relay reads the consumer group's position, but does not advance it; if that subscriber starts again, it repeats what the relay has sent",
		Evidence: "the position is in " + offsets,
		Fix:      "stop the subscriber permanently, and grant the relay SELECT on " + offsets,
	})
}

func describeWatermillQueue(d *draft) {
	describeWatermillMessage(d)
	d.Table.Status = &rowstore.Status{Column: d.name("acked"), Pending: "false", Published: "true"}
	d.Reasons["status"] = "with DeleteOnAck, add delivered: delete"
	until := d.sql.field(d.text("metadata"), "_watermill_delayed_until")
	d.Table.Where = "coalesce(" + d.sql.choose(until+"::timestamptz < now()", until+" < utc_timestamp()", "datetime("+until+") < datetime()") + ", true)"
	d.Reasons["where"] = "the condition of the delayed subscriber; add that of your GenerateWhereClause"
}

// describeWatermillMessage unwraps the envelope of the Forwarder, unless the rows have none.
func describeWatermillMessage(d *draft) {
	t, s, payload := &d.Table, d.sql, d.text("payload")
	t.ID, t.CreatedAt, t.Unordered = d.name("offset"), d.name("createdat"), true
	const envelope = `'%"destination_topic"%'`
	searchable := payload
	if findColumn(d.source.Columns, "payload").Is("bytes") { // it may not be text
		searchable = d.ref("payload")
	}
	if d.exists("") && !d.exists(searchable+" like "+envelope) {
		t.EventID, t.Payload, t.Headers = d.name("uuid"), d.name("payload"), d.name("metadata")
		t.Topic = rowstore.SQL(s.Literal(strings.TrimPrefix(d.source.BareName, watermillPrefix)))
		d.Reasons["topic"] = "the rows have no Forwarder envelope, so this is the table's own topic"
	} else {
		body := "coalesce(" + s.field(payload, "payload") + ", '')"
		t.EventID, t.Topic = rowstore.SQL(s.field(payload, "uuid")), rowstore.SQL(s.field(payload, "destination_topic"))
		t.Payload = rowstore.SQL(s.choose("decode("+body+", 'base64')", "from_base64("+body+")", body))
		if s.Kind() == outrider.SQLite {
			d.ask("payload", "What is the message body?", "", "the Forwarder's envelope has it in Base64, which SQLite cannot decode")
		}
		t.Headers = rowstore.SQL("nullif(" + s.member(payload, "metadata") + ", 'null')")
		d.Reasons["payload"] = "the message in the Forwarder's envelope"
		d.leave("it belongs to the envelope, which is not sent", "uuid", "metadata")
	}
	d.addHeader("_watermill_message_uuid", t.EventID)
	d.leave("it only orders the rows for subscribers", "transactionid")
	d.differ(Difference{
		Name:     "no-key",
		What:     "the messages have no key, as with Watermill's default Kafka marshaler, so the relay can send them in any order",
		Evidence: "Watermill sends one message at a time, and a partition key is in the application's code",
		Fix:      "if you use NewWithPartitioningMarshaler, replace unordered with that key, and set partitioner: fnv in the Kafka destination",
	})
}
