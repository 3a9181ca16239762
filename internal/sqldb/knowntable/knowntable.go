// Package knowntable recognizes the tables in which a library keeps work that is not meant for a
// broker. A relay that finished those rows would prevent that work from being done.
//
// Package internal/app/adopt/library has the complete mappings of these tables.
package knowntable

import (
	"slices"
	"strings"
)

// Layout is the table of one library.
type Layout struct {
	Name string
	// Columns identify the table. They are lowercase and have no underscores, because both
	// depend on the database and on the naming strategy of the application's ORM.
	Columns []string
	// BrokerRows returns the SQL condition for the rows that the library sends to a broker. Its
	// argument converts a name in the form of Columns to SQL. It is nil if all rows are jobs.
	BrokerRows func(column func(string) string) string
}

var (
	// ModulithExternalizers are parts of the listener IDs under which events are sent to a broker.
	ModulithExternalizers = []string{"DelegatingEventExternalizer.externalize", "EventExternalizerModuleListener.externalize"}
	// NamastackSenders are parts of the IDs of the handlers that send to a broker.
	NamastackSenders = []string{".KafkaOutboxHandler#", ".RabbitOutboxHandler#"}
)

// The layouts.
var (
	Modulith = Layout{
		Name:       "Spring Modulith",
		Columns:    []string{"id", "listenerid", "eventtype", "serializedevent", "publicationdate", "completiondate"},
		BrokerRows: containsAny("listenerid", ModulithExternalizers),
	}
	MassTransit = Layout{
		Name:    "MassTransit",
		Columns: []string{"sequencenumber", "outboxid", "messageid", "contenttype", "body", "headers", "properties", "destinationaddress", "senttime"},
		BrokerRows: func(column func(string) string) string {
			return column("outboxid") + " is not null and " + column("destinationaddress") + " is not null"
		},
	}
	// Namastack ends with handlerid. The versions without that column have only one handler.
	Namastack = Layout{
		Name:       "namastack-outbox",
		Columns:    []string{"id", "recordkey", "recordtype", "payload", "status", "createdat", "completedat", "failurecount", "nextretryat", "partitionno", "handlerid"},
		BrokerRows: containsAny("handlerid", NamastackSenders),
	}
	River      = Layout{Name: "River", Columns: []string{"id", "kind", "args", "attempt", "maxattempts", "scheduledat", "finalizedat", "state", "queue"}}
	DelayedJob = Layout{Name: "delayed_job", Columns: []string{"id", "handler", "lasterror", "runat", "lockedat", "failedat", "lockedby"}}
	GoodJob    = Layout{Name: "GoodJob", Columns: []string{"id", "serializedparams", "scheduledat", "performedat", "finishedat", "queuename"}}
	SolidQueue = Layout{Name: "Solid Queue", Columns: []string{"id", "queuename", "classname", "arguments", "activejobid", "finishedat", "concurrencykey"}}
)

// AllRows is the condition with which a mapping confirms that every row is meant for the relay.
const AllRows = "1 = 1"

func containsAny(name string, parts []string) func(func(string) string) string {
	return func(column func(string) string) string {
		terms := make([]string, len(parts))
		for i, part := range parts {
			terms[i] = column(name) + " like '%" + part + "%'"
		}
		return strings.Join(terms, " or ")
	}
}

// Normalize converts a column name to the form of Layout.Columns.
func Normalize(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// Recognize returns the layout of a table, or nil. has reports whether the table has a column.
func Recognize(has func(normalized string) bool) *Layout {
	for _, l := range []*Layout{&Modulith, &MassTransit, &Namastack, &River, &DelayedJob, &GoodJob, &SolidQueue} {
		if !slices.ContainsFunc(l.Columns, func(name string) bool { return !has(name) }) {
			return l
		}
	}
	return nil
}
