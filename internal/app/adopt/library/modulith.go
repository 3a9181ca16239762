package library

import (
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/knowntable"
)

// Spring Modulith 1.4.3 and 2.1.0: JdbcEventPublicationRepository, JdbcEventPublicationRepositoryV2,
// JpaEventPublication, PersistentApplicationEventMulticaster, CompletionRegisteringAdvisor,
// DelegatingEventExternalizer, EventExternalizerModuleListener, BrokerRouting, and the externalizer
// configurations for Kafka and RabbitMQ.
var modulith = Library{
	Name:     knowntable.Modulith.Name,
	Shared:   true,
	columns:  knowntable.Modulith.Columns,
	describe: describeModulith,
	internal: func(value func(string) string) bool {
		return !slices.ContainsFunc(knowntable.ModulithExternalizers, func(name string) bool { return strings.Contains(value("listenerid"), name) })
	},
}

func describeModulith(d *draft) {
	t := &d.Table
	t.ID, t.Type, t.Payload = d.name("id"), d.name("eventtype"), d.name("serializedevent")
	t.CreatedAt, t.Order = d.name("publicationdate"), []string{d.name("publicationdate")}
	d.Reasons["payload"] = "the event as JSON; if EventExternalizationConfiguration has a mapping or headers, express them in SQL"
	d.addHeader("__TypeId__", t.Type)
	d.Reasons["header_columns"] = "Spring's JSON message converter sends the event's class, from which consumers choose the type"

	t.Where = knowntable.Modulith.BrokerRows(d.ref)
	d.Reasons["where"] = "each listener has its own row, and only the externalizer's row is for the broker"
	types := d.distinct(d.ref("eventtype"), t.Where)
	if listeners := d.distinct(d.ref("listenerid"), ""); len(types) == 0 && len(listeners) > 0 {
		d.ask("where", "Which listener sends to the broker?", t.Where, "no row belongs to the library's externalizer", "listeners: "+list(listeners))
	}

	askModulithRouting(d, types)
	describeModulithCompletion(d)

	t.MinAge = time.Minute
	d.Reasons["min_age"] = "the application sends each event itself after the commit; lower this when it no longer does"
	d.differ(Difference{
		Name:     "library-sends",
		What:     "the application keeps sending after each commit, and the relay sends only what is still incomplete after min_age",
		Evidence: "with spring.modulith.events.externalization.enabled=false, the library writes no row for the relay",
		Fix:      "set spring.modulith.events.republish-outstanding-events-on-restart=false; to let only the relay send, see docs/reference/libraries.md",
	})
}

// askModulithRouting asks for both parts of @Externalized("TARGET::KEY"), which the table does not store.
func askModulithRouting(d *draft, types []string) {
	if len(types) == 0 {
		types = []string{"EVENT_CLASS"}
	}
	byType := func(value, otherwise string) string {
		var b strings.Builder
		for _, name := range types {
			b.WriteString(" when " + d.sql.Literal(name) + " then " + value)
		}
		return `{sql: "case ` + d.ref("eventtype") + b.String() + otherwise + ` end"}`
	}
	key := strings.ReplaceAll(d.sql.field(d.text("serializedevent"), "FIELD"), `"`, "")
	d.Table.Topic = d.name("eventtype")
	d.ask("topic", "Which target does the @Externalized annotation of each event name?", "",
		"without one, it is the class name without the application's package; on RabbitMQ, it is the exchange", "example: "+byType("'TARGET'", ""))
	d.ask("key", "Which key follows :: in the @Externalized annotation of each event?", "",
		"return '' for an event without one, or enter (none) if no event has one; on RabbitMQ, this is the routing key", "example: "+byType(key, " else ''"))
}

// describeModulithCompletion follows spring.modulith.events.completion-mode.
//
// Only the completion date decides whether a row is pending. The application can write PROCESSING or
// FAILED to the status at any time, and such rows are incomplete for the library too.
func describeModulithCompletion(d *draft) {
	t := &d.Table
	t.PublishedAt = d.name("completiondate")
	d.Reasons["published_at"] = "a row without it is incomplete, whatever its status"
	d.leave("the library writes it only when it resubmits an event", "completionattempts", "lastresubmissiondate")

	archive := d.sibling(d.source.BareName + "_archive")
	if archive == "" {
		archive = d.sibling(d.source.BareName + "_ARCHIVE")
	}
	switch {
	case d.exists(d.ref("completiondate") + " is not null"):
	case archive != "" && len(d.distinctIn(archive, "1", "")) > 0:
		t.Delivered = "delete"
		d.Reasons["delivered"] = "completion-mode is archive"
		d.leave("delivered rows are deleted", "status")
		d.differ(Difference{
			Name:     "completion-mode",
			What:     "the relay deletes a delivered row, but does not copy it to the archive table",
			Evidence: archive + " has rows, and this table has no completed row",
			Fix:      "to keep delivered rows in this table instead, set delivered: mark",
		})
		return
	default:
		d.differ(Difference{
			Name:     "completion-mode",
			What:     "the relay keeps delivered rows, as the default completion mode does, but no row confirms that mode",
			Evidence: "no row has a " + t.PublishedAt,
			Fix:      "if spring.modulith.events.completion-mode is delete or archive, set delivered: delete and remove any on_delivery",
		})
	}
	if d.has("status") {
		t.OnDelivery = map[string]string{d.name("status"): "COMPLETED"}
	}
}
