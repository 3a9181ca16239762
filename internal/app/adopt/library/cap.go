package library

import (
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// CAP 10.0.1: IDataStorage.PostgreSql.cs, IStorageInitializer.PostgreSql.cs and .MySql.cs,
// IMessageSender.Default.cs, IDispatcher.Default.cs, ISerializer.JsonUtf8.cs, CAP.Options.cs,
// and the transports for Kafka and RabbitMQ.
var dotnetCAP = Library{
	Name:     "CAP",
	columns:  []string{"id", "name", "content", "retries", "added", "expiresat", "statusname"},
	describe: describeCAP,
}

func describeCAP(d *draft) {
	t := &d.Table
	t.ID, t.EventID, t.Topic, t.CreatedAt = d.name("id"), d.name("id"), d.name("name"), d.name("added")
	t.Order = []string{t.ID}
	d.Reasons["order"] = "CAP's IDs increase with time"
	describeCAPMessage(d)
	describeCAPSelection(d)
	t.OnDelivery = map[string]string{d.name("expiresat"): rowstore.SQL(d.sql.utcPlus(24))}
	d.Reasons["on_delivery"] = "CAP deletes the row at this time, which it reads in the application's zone; SucceedMessageExpiredAfter"
	d.needPartitioner("librdkafka", "crc32")
}

// describeCAPMessage takes apart the envelope {"Headers":{...},"Value":...}.
func describeCAPMessage(d *draft) {
	t, s, content := &d.Table, d.sql, d.text("content")
	headersName, valueName := "Headers", "Value"
	if starts := d.distinct("substr("+content+", 1, 3)", ""); len(starts) == 1 && starts[0] == `{"h` { // a naming policy applies to the envelope too
		headersName, valueName = "headers", "value"
	}
	value := s.member(content, valueName)
	if s.Kind() == outrider.MySQL { // its JSON functions reorder members and round decimals
		marker := `},"` + valueName + `":`
		start := "locate(" + s.Literal(marker) + ", " + content + ")"
		value = fmt.Sprintf("if(%[1]s > 0, substr(left(%[2]s, char_length(%[2]s) - 1), %[1]s + %[3]d), %[4]s)", start, content, len(marker), value)
	}
	headers := s.member(content, headersName)
	t.Payload = rowstore.SQL("coalesce(nullif(" + value + ", 'null'), '')")
	t.Headers = rowstore.SQL(s.withoutNulls(headers))
	t.Type = rowstore.SQL(s.field(headers, "cap-msg-type"))
	t.Key = rowstore.SQL("coalesce(nullif(" + s.field(headers, "cap-kafka-key") + ", ''), " + s.field(headers, "cap-msg-id") + ")")
	d.Reasons["payload"] = "CAP sends only the envelope's " + valueName
	d.Reasons["headers"] = "the envelope's " + headersName + ", except those that are null"
	d.Reasons["topic"] = "on RabbitMQ, this is the routing key for the exchange cap.default.router"
}

// describeCAPSelection follows the query of CAP's retry processor.
func describeCAPSelection(d *draft) {
	t := &d.Table
	t.Status = &rowstore.Status{Column: d.name("statusname"), Pending: "Scheduled", Published: "Succeeded"}
	t.AlsoPending, t.IgnoreStatus = []string{"Failed"}, []string{"Delayed", "Queued"}
	d.Reasons["status"] = "CAP retries Failed rows"
	d.Reasons["ignore_status"] = "CAP's scheduler sends delayed messages"

	t.Where = d.ref("retries") + " < 50"
	var versions []string
	if d.has("version") {
		version := "v1"
		if versions = d.distinct(d.ref("version"), ""); len(versions) == 1 {
			version = versions[0]
		}
		t.Where = d.ref("version") + " = " + d.sql.Literal(version) + " and " + t.Where
	}
	d.Reasons["where"] = "the options Version and FailedRetryCount"
	switch {
	case d.has("group"):
		d.ask("where", "Which received messages should be sent?", "", "CAP never sends the rows of this table; its outbox is the table named published")
	case len(versions) > 1:
		d.ask("where", "Which Version option does the application have?", t.Where, "CAP sends only the rows of its own version", "versions: "+list(versions))
	}

	t.MinAge = 4 * time.Minute
	d.Reasons["min_age"] = "CAP sends each message itself after the commit; FallbackWindowLookbackSeconds"
	d.differ(Difference{
		Name:     "library-sends",
		What:     "CAP keeps sending after each commit, and the relay replaces only its retries; if both retry a row, it is sent twice",
		Evidence: "CAP's dispatcher sends without reading the table, and its scheduler sends the rows that are Delayed or Queued",
		Fix:      "set CAP's FailedRetryCount to 0, so that only the relay retries; this also ends the retries of that application's subscribers",
	})
}
