package library

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// Debezium (025653b1): EventRouterDelegate, with the default options that internal/app/debezium also uses.
var debezium = Library{
	Name:     "Debezium's outbox event router",
	columns:  []string{"id", "aggregatetype", "aggregateid", "type", "payload"},
	accepts:  hasOnlyRouterColumns,
	describe: describeDebezium,
}

// hasOnlyRouterColumns rejects the many tables that use similar names with a publisher of their own.
func hasOnlyRouterColumns(columns []rowstore.Column) bool {
	names := []string{"id", "aggregatetype", "aggregateid", "type", "payload", "timestamp", "tracingspancontext"}
	return !slices.ContainsFunc(columns, func(c rowstore.Column) bool { return !slices.Contains(names, strings.ToLower(c.Name)) })
}

func describeDebezium(d *draft) {
	t := &d.Table
	t.ID, t.AggregateType, t.AggregateID = d.name("id"), d.name("aggregatetype"), d.name("aggregateid")
	t.Type, t.Payload, t.Delivered = d.name("type"), d.name("payload"), "note"
	t.Topic = rowstore.SQL(d.sql.concat("'outbox.event.'", d.ref("aggregatetype")))
	d.Reasons["topic"] = "the default of route.topic.replacement"
	d.Reasons["delivered"] = "Debezium never changes a row"
	if c := findColumn(d.source.Columns, "timestamp"); c != nil && c.Is("time") {
		t.CreatedAt, t.Order = c.Name, []string{c.Name}
	}
	d.leave("Debezium uses it for its own traces", "tracingspancontext")

	const fix = "on PostgreSQL, use outrider import debezium, which reads the log and applies the connector's options; see docs/guides/debezium.md"
	d.differ(Difference{
		Name:     "reads-log",
		What:     "polling misses rows that the application deletes right after inserting them, does not follow commit order, and sends existing rows again unless the destination has from: now",
		Evidence: "Debezium reads inserts from the database log, and the table does not record what it has sent",
		Fix:      fix,
	})
	d.differ(Difference{
		Name:     "converters",
		What:     "the relay sends the key and payload unchanged, as StringConverter does; JsonConverter encodes both, which also changes the partition",
		Evidence: "the converters and the router's options are in the connector's configuration",
		Fix:      fix,
	})
}
