package library

import "github.com/outrider-dev/outrider/rowstore"

// gruelbox transaction-outbox 7.0.715: DefaultDialect and TransactionOutboxImpl.
var gruelbox = Library{
	Name:     "gruelbox transaction-outbox",
	columns:  []string{"id", "invocation", "nextattempttime", "attempts", "blocked", "processed", "version"},
	describe: describeGruelbox,
}

func describeGruelbox(d *draft) {
	t := &d.Table
	t.ID, t.Payload, t.CreatedAt = d.name("id"), d.name("invocation"), d.name("createtime")
	t.Status = &rowstore.Status{Column: d.name("processed"), Pending: "false", Published: "true"}
	if findColumn(d.source.Columns, "processed").Is("number") {
		t.Status.Pending, t.Status.Published = "0", "1"
	}
	t.Attempts, t.NextAttempt, t.Version = d.name("attempts"), d.name("nextattempttime"), d.name("version")
	t.Where = "not " + d.ref("blocked")
	if t.Unordered = !d.has("topic") || !d.has("seq"); !t.Unordered {
		t.Key, t.Order = rowstore.SQL("coalesce(nullif("+d.ref("topic")+", '*'), '')"), []string{d.name("seq")}
		d.Reasons["key"] = "a topic orders invocations and is not a target; * means no order"
	}
	d.leave("its unique index rejects a repeated request while the row exists", "uniquerequestid")
	d.leave("the library does not select rows by it", "lastattempttime")

	d.ask("payload", "Which message do the stored method calls send?", "", "the rows are serialized Java method calls, which the relay cannot run",
		"enter "+t.Payload+" if the receiver runs the call, or an expression that builds the message from its arguments")
	d.differ(Difference{
		Name:     "invocations",
		What:     "the relay cannot run the stored method calls; it sends each row to a destination and marks it as processed",
		Evidence: "the library runs each call after the commit and in flush(), and then deletes the row unless it has a unique request ID",
		Fix:      "adopt this table only if the receiver does the work; then stop calling flush(), give the library a Submitter that does nothing, and configure retention",
	})
}
