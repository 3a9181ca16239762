package library

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb/knowntable"
	"github.com/outrider-dev/outrider/rowstore"
)

// namastack-outbox 1.8.0: JdbcOutboxRecordRepository, OutboxService, the record processors,
// BaseHandlerMethod, OutboxRoute, KafkaOutboxHandler and OutboxCoreSchedulingAutoConfiguration.
var namastack = Library{
	Name:     knowntable.Namastack.Name,
	Shared:   true,
	columns:  knowntable.Namastack.Columns[:len(knowntable.Namastack.Columns)-1], // handlerid is optional
	describe: describeNamastack,
	internal: func(value func(string) string) bool {
		handler := value("handlerid")
		return handler != "" && !slices.ContainsFunc(knowntable.NamastackSenders, func(name string) bool { return strings.Contains(handler, name) })
	},
}

func describeNamastack(d *draft) {
	t := &d.Table
	t.ID, t.Key, t.Type, t.Payload = d.name("id"), d.name("recordkey"), d.name("recordtype"), d.name("payload")
	t.CreatedAt, t.Order, t.PublishedAt = d.name("createdat"), []string{d.name("createdat")}, d.name("completedat")
	t.Status = &rowstore.Status{Column: d.name("status"), Pending: "NEW", Published: "COMPLETED", Failed: "FAILED"}
	t.Attempts, t.Error, t.NextAttempt = d.name("failurecount"), d.name("failurereason"), d.name("nextretryat")
	d.leave("it only divides the rows among instances", "partitionno")
	d.leave("the default routing sends no headers", "context")

	if d.has("handlerid") {
		selectNamastackHandler(d)
	}
	t.Topic = rowstore.SQL("'outbox-events'")
	d.ask("topic", "Which target does the application's routing or handler use?", t.Topic, "the default for Kafka is outbox-events")
	d.differ(Difference{
		Name:     "handlers",
		What:     "the relay sends the stored payload with the record key; it applies no routing rule, serializer or fallback handler of the application",
		Evidence: "these are in the application's code",
		Fix:      "express the rules in SQL, and stop the library's polling by excluding OutboxCoreSchedulingAutoConfiguration",
	})
}

// selectNamastackHandler selects the rows of the handler that sends to a broker.
func selectNamastackHandler(d *draft) {
	t, handler := &d.Table, d.ref("handlerid")
	t.Where = knowntable.Namastack.BrokerRows(d.ref)
	d.Reasons["where"] = "each handler has its own row, and only this handler's row is for the broker"
	all, senders := d.distinct(handler, ""), d.distinct(handler, t.Where)
	switch {
	case len(all) > 0 && len(senders) != 1:
		d.ask("where", "Which handler sends to this destination?", "", "each handler has its own row: "+list(all), "example: "+handler+" = 'HANDLER'")
	case len(all) > 1:
		d.differ(Difference{
			Name:     "other-handlers",
			What:     "the relay leaves the rows of other handlers alone and does not wait for them; once the library stops polling, nothing processes them",
			Evidence: "handlers: " + list(all),
			Fix:      "move the work of those handlers to consumers before you stop the library",
		})
	}
}
