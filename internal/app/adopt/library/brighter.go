package library

import (
	"cmp"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
)

// Brighter 10.7.0: RelationDatabaseOutbox, the queries and outbox builders for PostgreSQL, MySQL and
// SQLite, TimedOutboxSweeperOptions, KafkaMessagePublisher, KafkaDefaultMessageHeaderBuilder (also of
// 9.9.13) and RmqMessagePublisher.
var brighter = Library{
	Name:     "Brighter",
	columns:  []string{"messageid", "messagetype", "topic", "timestamp", "dispatched", "headerbag", "body"},
	describe: describeBrighter,
}

func describeBrighter(d *draft) {
	t := &d.Table
	t.ID, t.EventID, t.Topic = cmp.Or(d.name("id"), d.name("createdid"), d.name("messageid")), d.name("messageid"), d.name("topic")
	t.Type, t.Payload, t.ContentType, t.Headers = d.name("type"), d.name("body"), d.name("contenttype"), d.name("headerbag")
	t.CreatedAt, t.PublishedAt = d.name("timestamp"), d.name("dispatched")
	if t.ID == t.EventID {
		t.Order = []string{t.CreatedAt}
	}
	if t.Unordered = !d.has("partitionkey"); !t.Unordered {
		t.Key = rowstore.SQL("coalesce(" + d.ref("partitionkey") + ", '')")
	}
	addBrighterHeaders(d)
	d.leave("Brighter does not send it to Kafka", "workflowid", "jobid", "dataref", "causationid", "created")

	t.MinAge = 5 * time.Second
	d.Reasons["min_age"] = "the sweeper's MinimumMessageAge; remove this line if the application never calls Post or ClearOutbox"
	d.differ(Difference{
		Name:     "library-sends",
		What:     "Post and ClearOutbox keep sending from the application, and the relay replaces only the sweeper",
		Evidence: "the sweeper sends the newest rows first, and the relay the oldest",
		Fix:      "remove UseOutboxSweeper; to let only the relay send, call DepositPost without ClearOutbox",
	})
	d.differ(Difference{
		Name:     "transport",
		What:     "the headers are those of Brighter's Kafka producer; its other producers use other names and message properties",
		Evidence: "the table does not record the producer",
		Fix:      "for another broker, rename the entries of header_columns to what the consumers read",
	})
	d.needPartitioner("librdkafka", "crc32")
}

// addBrighterHeaders adds the headers that the Kafka producer derives from the columns.
func addBrighterHeaders(d *draft) {
	d.Reasons["header_columns"] = "Brighter's consumers rebuild the message from these headers"
	unlessEmpty := func(header, column string) {
		if d.has(column) {
			d.addHeader(header, rowstore.SQL("nullif("+d.text(column)+", '')"))
		}
	}
	d.addHeader("MessageType", d.name("messagetype"))
	d.addHeader("Topic", d.name("topic"))
	d.addHeader("MessageId", d.name("messageid"))
	unlessEmpty("ContentType", "contenttype")
	unlessEmpty("CorrelationId", "correlationid")
	unlessEmpty("PartitionKey", "partitionkey")
	unlessEmpty("ReplyTo", "replyto")
	if !d.has("source") {
		d.differ(Difference{
			Name:     "headers",
			What:     "the relay sends no TimeStamp header, and sends the numbers in the header bag as text",
			Evidence: "the table has the layout of Brighter 9, which encodes both in binary",
			Fix:      "verify that the consumers do not read these headers",
		})
		return
	}

	s, timestamp := d.sql, d.ref("timestamp")
	format := func(postgres, mysql, sqlite string) string {
		return rowstore.SQL(s.choose(fmt.Sprintf("to_char(%s at time zone 'UTC', '%s')", timestamp, postgres),
			fmt.Sprintf(mysql, "convert_tz("+timestamp+", @@session.time_zone, '+00:00')"), fmt.Sprintf("strftime('%s', %s)", sqlite, timestamp)))
	}
	d.addHeader("TimeStamp", format("MM/DD/YYYY HH24:MI:SS", "date_format(%s, '%%m/%%d/%%Y %%T')", "%m/%d/%Y %H:%M:%S"))
	d.addHeader("x-delay", rowstore.SQL("'0'"))
	d.addHeader("HandledCount", rowstore.SQL("'0'"))
	d.addHeader("ce_id", d.name("messageid"))
	version := "'1.0'"
	if d.has("specversion") {
		version = "coalesce(" + d.ref("specversion") + ", '1.0')"
	}
	d.addHeader("ce_specversion", rowstore.SQL(version))
	d.addHeader("ce_type", d.name("type"))
	d.addHeader("ce_source", rowstore.SQL("coalesce("+d.ref("source")+", 'http://goparamore.io/')"))
	d.addHeader("ce_time", format(`YYYY-MM-DD"T"HH24:MI:SS.MS"Z"`, "concat(left(date_format(%s, '%%Y-%%m-%%dT%%T.%%f'), 23), 'Z')", "%Y-%m-%dT%H:%M:%fZ"))
	unlessEmpty("ce_subject", "subject")
	unlessEmpty("ce_dataschema", "dataschema")
	unlessEmpty("ce_traceparent", "traceparent")
	unlessEmpty("ce_tracestate", "tracestate")
	unlessEmpty("baggage", "baggage")
	unlessEmpty("content-type", "contenttype")
}
