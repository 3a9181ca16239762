package library

import "github.com/outrider-dev/outrider/rowstore"

// Eventuate CDC 0.19.0-SNAPSHOT (14bfad0b): PollingDao, BinlogEntryToMessageConverter,
// MessageWithDestination and its publishing strategy. Eventuate Common (6de8d54d):
// EventuateCommonJdbcOperations, DatabaseIdGenerator, Int128 and the schemas.
var eventuate = Library{
	Name:     "Eventuate Tram",
	columns:  []string{"id", "destination", "headers", "payload", "published", "creationtime"},
	describe: describeEventuate,
}

func describeEventuate(d *draft) {
	t, s := &d.Table, d.sql
	t.ID, t.Topic, t.CreatedAt, t.Unit = d.name("id"), d.name("destination"), d.name("creationtime"), "ms"
	t.Status = &rowstore.Status{Column: d.name("published"), Pending: "0", Published: "1"}
	d.leave("it only divides the rows among readers", "messagepartition")

	headers, id := d.text("headers"), d.ref("id")
	if d.has("dbid") {
		t.ID, t.EventID = d.name("dbid"), d.name("id")
		if !d.exists(id+" <> ''") || d.exists(id+" = ''") {
			headers, id = generateEventuateID(d)
		}
	}
	t.Order = []string{t.ID}
	t.Type = rowstore.SQL("coalesce(" + s.field(d.text("headers"), "event-type") + ", " + s.field(d.text("headers"), "command_type") + ")")
	t.Key = rowstore.SQL("coalesce(" + s.field(d.text("headers"), "PARTITION_ID") + ", " + id + ")")
	t.Payload = rowstore.SQL(s.concat(`'{"payload":'`, s.jsonString(d.text("payload")), `',"headers":'`, headers, `'}'`))
	d.Reasons["payload"] = "consumers expect the payload as a string and the headers in one JSON object"

	if d.exists("") && !d.exists(d.ref("published")+" = 1") {
		d.ask("where", "Which rows has Eventuate CDC not sent yet?", "", "no row is marked as published, and CDC marks none if it reads the binlog or WAL",
			"example: "+d.ref("creationtime")+" > MILLISECONDS; if CDC polls, no condition is needed")
	}
}

// generateEventuateID returns the headers and the message ID for an application that stores no ID.
// The CDC service derives it from dbid and from a number in its own configuration.
func generateEventuateID(d *draft) (headers, id string) {
	const outboxID = "0000000000000001"
	s, stored := d.sql, d.text("headers")
	hex := s.choose("lpad(to_hex("+d.ref("dbid")+"), 16, '0')", "lpad(lower(hex("+d.ref("dbid")+")), 16, '0')", "printf('%016x', "+d.ref("dbid")+")")
	id = "coalesce(nullif(" + d.ref("id") + ", ''), " + s.concat(hex, "'-"+outboxID+"'") + ")"
	d.Table.EventID = rowstore.SQL(id)
	d.ask("event_id", "Is the outbox ID of the CDC service 1?", d.Table.EventID, "a message ID ends with the outbox ID plus the table's number, in hexadecimal",
		"if that sum is not 1, replace "+outboxID+" in event_id, key and payload")
	set := "json_set(" + stored + ", '$.ID', " + id + ")"
	return s.choose("("+stored+"::jsonb || jsonb_build_object('ID', "+id+"))::text", set, set), id
}
