package adopt

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// library is one whose table is known by columns that no other has together.
type library struct {
	name    string
	columns []string
	most    int              // a table with more columns is another's; 0: any number
	status  *rowstore.Status // its words, which may mean something else than elsewhere
	lock    string           // the optimistic lock column
	jobs    bool             // rows ask for work that its own workers do
}

var libraries = []library{
	// These names are also part of others' tables, which say what became of an event.
	{name: "Debezium's outbox event router", columns: []string{"aggregatetype", "aggregateid", "type", "payload"}, most: 7},
	{name: "Eventuate Tram", columns: []string{"destination", "headers", "payload", "published", "creationtime"}},
	// PUBLISHED says there that the application has published an event, and nobody has got it.
	{name: "Spring Modulith", columns: []string{"listenerid", "serializedevent", "publicationdate", "completiondate"},
		status: &rowstore.Status{Pending: "PUBLISHED", Publishing: "PROCESSING", Published: "COMPLETED", Failed: "FAILED"}},
	{name: "MassTransit", columns: []string{"sequencenumber", "outboxid", "messageid", "messagetype", "body"}},
	{name: "CAP", columns: []string{"name", "content", "retries", "added", "expiresat", "statusname"},
		status: &rowstore.Status{Pending: "Scheduled", Published: "Succeeded", Failed: "Failed"}},
	{name: "Brighter", columns: []string{"messageid", "messagetype", "topic", "dispatched", "headerbag", "body"}},
	{name: "gruelbox transaction-outbox", columns: []string{"invocation", "nextattempttime", "attempts", "blocked", "processed"}, lock: "version"},
	{name: "namastack-outbox", columns: []string{"recordkey", "recordtype", "payload", "status", "nextretryat", "partitionno"},
		status: &rowstore.Status{Pending: "NEW", Published: "COMPLETED", Failed: "FAILED"}},
	{name: "Watermill's SQL Pub/Sub", columns: []string{"offset", "uuid", "payload", "metadata", "transactionid"}},
	{name: "River", columns: []string{"kind", "args", "attempt", "maxattempts", "scheduledat", "state", "queue"}, jobs: true},
	{name: "delayed_job", columns: []string{"handler", "lasterror", "runat", "lockedat", "failedat", "lockedby"}, jobs: true},
	{name: "GoodJob", columns: []string{"serializedparams", "scheduledat", "performedat", "finishedat", "queuename"}, jobs: true},
	{name: "Solid Queue", columns: []string{"queuename", "classname", "arguments", "activejobid", "finishedat", "concurrencykey"}, jobs: true},
}

// known is the library whose table has such columns; without a name: none. The more it
// needs, the surer it is.
func known(columns []rowstore.Column) (best library) {
	var there []string
	for _, c := range columns {
		there = append(there, plain(c.Name))
	}
	for _, l := range libraries {
		missing := func(name string) bool { return !slices.Contains(there, name) }
		if len(l.columns) > len(best.columns) && (l.most == 0 || len(columns) <= l.most) && !slices.ContainsFunc(l.columns, missing) {
			best = l
		}
	}
	return best
}

// withLibrary adds what is known about the library that owns a table.
func withLibrary(facts Facts, table *sample.Table) Facts {
	lib := known(table.Columns)
	facts.Library = lib.name
	if lib.status != nil && facts.Table.Status == nil {
		facts.Table.Status = lib.status
		facts.None = append(facts.None, "status.publishing")
		facts.Why["status"] = "status values of " + lib.name
	}
	for _, c := range table.Columns {
		if plain(c.Name) == lib.lock {
			facts.Table.Version, facts.Why["version"] = c.Name, "optimistic lock; the relay increments it with each update"
		}
	}
	return facts
}
