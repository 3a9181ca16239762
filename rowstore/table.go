package rowstore

import "time"

// Table says how events are kept in a table that somebody has made: which of its
// columns is what. A column is given by its name, as the database spells it. Where a text
// does for all events, it is given behind a =, as =order. What is not named is never
// written to.
type Table struct {
	// The table, with its schema if it is in another: shop.outbox. What has a dot of its own stands in
	// quotes as well: '"cap.published"'.
	Name string `yaml:"name" needed:"true"`

	// The row's own id: the primary key, or unique. A number, a UUID, BINARY(16) or a text.
	ID string `yaml:"id" default:"id"`

	// What puts the events of a key in order, such as created_at; where that is the same, the
	// id decides.
	Order []string `yaml:"order" means:"the id"`

	// ClaimOrder is that in which Tasks are taken, as columns with what SQL says behind them: priority
	// desc, run_at nulls first. Where they are the same, Order and the id decide. With an index on the
	// status and these the next one is found at once. Default: those never tried, then the oldest try.
	ClaimOrder []string

	// What consumers know an event by, and drop duplicates.
	EventID string `yaml:"event_id" means:"the id; of a number a UUID is made"`

	// The kind of thing that the event is of, or =TEXT.
	AggregateType string `yaml:"aggregate_type" means:"empty"`

	// Which one it is of.
	AggregateID string `yaml:"aggregate_id" means:"the id"`

	// What has happened, or =TEXT.
	Type string `yaml:"type" means:"empty"`

	// Events of one key are sent in order. Where it is NULL, the aggregate's id is the key.
	Key string `yaml:"key" means:"the aggregate's id"`

	// Nothing is in order: each event is sent as soon as it can be.
	Unordered bool `yaml:"unordered" default:"false"`

	// What is sent.
	Payload string `yaml:"payload" means:"nothing"`

	// What a number in the payload or headers column means on PostgreSQL. With read, it refers to a
	// large object, whose content is sent. With none, it is data. With auto, a number that matches a
	// large object is refused as ambiguous. Columns of type oid or lo are always read.
	LargeObjects string `yaml:"large_objects" means:"auto" enum:"auto|read|none"`

	// The payload's content type, or =TEXT.
	ContentType string `yaml:"content_type" default:"=application/json"`

	// A JSON object whose members are sent as headers.
	Headers string `yaml:"headers"`

	// Columns that are sent as headers of their name, or of another: tenant=tenant_id.
	HeaderColumns []string `yaml:"header_columns" means:"none"`

	// When the row was written.
	CreatedAt string `yaml:"created_at"`

	// Before when it is not to be sent. NULL: at once, and in order.
	AvailableAt string `yaml:"available_at"`

	// When it was delivered. Without status, it is this that says so.
	PublishedAt string `yaml:"published_at"`

	// The zone of times that have none: UTC, +09:00 or Asia/Seoul.
	Zone string `yaml:"zone" default:"UTC"`

	// The unit of times that are numbers since 1970.
	Unit string `yaml:"unit" default:"ms" enum:"s|ms|us"`

	// Columns that keep a row from being sent: a truth while it is true, any other while it is
	// not NULL.
	Except []string `yaml:"except" means:"none"`

	// Where a row stands, in the table's own words.
	Status *Status `yaml:"status"`

	// AlsoPending lists status values that mean "to be sent" in addition to Status.Pending, such as
	// RETRY. They are read but never written. In a configuration file they follow the first value
	// of status.pending.
	AlsoPending []string

	// Status values of rows that are never to be sent, such as CANCELLED. These rows are not
	// reported as unmapped and do not block their key.
	IgnoreStatus []string `yaml:"ignore_status" means:"none"`

	// How often it was tried.
	Attempts string `yaml:"attempts"`

	// What attempts counts: failures, or claims, which are written before the event is sent.
	AttemptsCount string `yaml:"attempts_count" default:"failures" enum:"failures|claims"`

	// Why the last try failed. It is cut to the column's length.
	Error string `yaml:"error"`

	// What the handler of a task has said of it when it was done; see package task.
	Result string `yaml:"result"`

	// When the next try is due.
	NextAttempt string `yaml:"next_attempt"`

	// Who has the row in hand. Needs status.publishing.
	ClaimedBy string `yaml:"claimed_by"`

	// Since when, or when that was last confirmed. Needs status.publishing.
	ClaimedAt string `yaml:"claimed_at"`

	// How old claimed_at may be until anybody may send the row: that of a publisher that
	// has died. What a relay has in hand it confirms well before.
	StuckAfter time.Duration `yaml:"stuck_after" default:"5m" min:"1s" max:"168h"`

	// A number that grows with each write, by which an application notices that of others.
	Version string `yaml:"version"`

	// What becomes of a row whose event was delivered: mark writes status or published_at,
	// delete removes it, note leaves it alone and keeps its id in a table of the relay's own.
	Delivered string `yaml:"delivered" means:"mark, or note where there is nothing to write" enum:"mark|delete|note"`

	prefix string // of the tables beside it, where they were made for it alone
}

// OutboxTasks is the table that migrations of the set Tasks make, for package task.
var OutboxTasks = Table{
	Name: "outbox_tasks", EventID: "task_id", AggregateType: "=task", AggregateID: "unique_key", Type: "task_type", Unordered: true,
	Payload: "payload", ContentType: "content_type", Headers: "headers", CreatedAt: "created_at", PublishedAt: "done_at", Unit: "us",
	Status:   &Status{Publishing: "RUNNING", Published: "DONE", Failed: "FAILED", Discarded: "DISCARDED"},
	Attempts: "attempts", AttemptsCount: "claims", Error: "error", Result: "result", NextAttempt: "available_at",
	ClaimedBy: "claimed_by", ClaimedAt: "claimed_at", StuckAfter: time.Minute, prefix: "outbox_task_",
}

// Set is the set of migrations that makes the tables beside it.
func (t Table) Set() string {
	if t.native() {
		return "tasks"
	}
	return "rows"
}

// native reports whether it is OutboxTasks, of which no relay has anything in hand.
func (t Table) native() bool { return t.prefix != "" }

// Status is the column that says where a row stands, with the table's words. A row with
// another word is left alone. NULL is a word, too.
type Status struct {
	// Its name.
	Column string `yaml:"column" default:"status"`

	// To be sent. A configuration file may list several values, as in [PENDING, RETRY]; the relay
	// writes only the first.
	Pending string `yaml:"pending" default:"PENDING"`

	// In somebody's hands. Publishers that know the word then leave the row alone.
	Publishing string `yaml:"publishing" means:"the table has no word for it"`

	// Delivered.
	Published string `yaml:"published" default:"PUBLISHED"`

	// Given up until somebody has looked.
	Failed string `yaml:"failed" means:"the table has no word for it"`

	// Discarded by an operator.
	Discarded string `yaml:"discarded" means:"what published is"`
}

// How delivered rows are told from others.
const (
	byMark   = "mark"
	byDelete = "delete"
	byNote   = "note"
)

func (t Table) withDefaults() Table {
	def := func(s *string, to string) {
		if *s == "" {
			*s = to
		}
	}
	def(&t.ID, "id")
	def(&t.AggregateID, t.ID)
	def(&t.ContentType, "=application/json")
	def(&t.Zone, "UTC")
	def(&t.Unit, "ms")
	def(&t.AttemptsCount, "failures")
	if t.StuckAfter == 0 {
		t.StuckAfter = 5 * time.Minute
	}
	if t.Status != nil {
		s := *t.Status
		def(&s.Column, "status")
		def(&s.Pending, "PENDING")
		def(&s.Published, "PUBLISHED")
		def(&s.Discarded, s.Published)
		t.Status = &s
	}
	if t.Status == nil && t.PublishedAt == "" {
		def(&t.Delivered, byNote)
	}
	def(&t.Delivered, byMark)
	return t
}
