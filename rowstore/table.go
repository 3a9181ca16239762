package rowstore

import (
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// Table maps the columns of an existing table to event fields and delivery state. Spell column
// names as the database does. Where `=TEXT` is allowed, it sets a constant for all events,
// such as `=order`. The relay never writes unmapped columns. A column that it writes cannot
// also supply the ID, order, key or content of an event.
type Table struct {
	// Table name, optionally with a schema: `shop.outbox`. If the name itself contains a dot, add
	// double quotes: `'"cap.published"'`.
	Name string `yaml:"name" needed:"true"`

	// Primary key or unique column: a number, UUID, BINARY(16) or text.
	ID string `yaml:"id" default:"id"`

	// List of columns that order the events of a key, such as `[created_at]`. The `id` column
	// breaks ties, and text is compared by its bytes. Events with a key require it unless `id` is an
	// integer. If the columns are times that can be equal within a transaction, name `id` last to accept that.
	Order []string `yaml:"order" means:"the id column, if it is an integer"`

	// List of columns by which workers choose the next task, each with an optional direction, as in
	// `[priority desc, run_at nulls first]`. `order` and the `id` column break ties. Without `nulls`,
	// NULL sorts as in the database's ORDER BY. It needs an index on the status and these columns. Used
	// only for tasks.
	ClaimOrder []string `yaml:"claim_order" means:"tasks without an attempt, then the oldest attempt"`

	// Column with the event ID, which consumers use to drop duplicates.
	EventID string `yaml:"event_id" sql:"value" means:"the id column; if that is numeric, a UUID derived from the row"`

	// Column with the type of entity that the event describes, or `=TEXT`.
	AggregateType string `yaml:"aggregate_type" sql:"value" means:"empty"`

	// Column with the ID of the entity that the event describes.
	AggregateID string `yaml:"aggregate_id" sql:"value" means:"the id column"`

	// Column with the event type, or `=TEXT`.
	Type string `yaml:"type" sql:"value" means:"empty"`

	// Column with the ordering key. Events of one key are sent in order. If it is NULL, the
	// aggregate ID is used.
	Key string `yaml:"key" sql:"value" means:"the aggregate ID"`

	// Disables ordering, so that no event waits for another. Rows are still read in the order of
	// `order`, or else of `created_at`.
	Unordered bool `yaml:"unordered" default:"false"`

	// Column with the message body.
	Payload string `yaml:"payload" sql:"value" means:"empty"`

	// Confirms that messages have no body. Without it or `payload`, the relay warns, and it refuses
	// to send rows if an unmapped column with a name such as payload or body has content. With a SQL
	// expression as `payload`, it allows the expression to return NULL.
	NoPayload bool `yaml:"no_payload" default:"false"`

	// Meaning of a number in the payload or headers column on PostgreSQL. With `read`, it refers
	// to a large object, whose content is sent. With `none`, it is data. With `auto`, the row is
	// FAILED as ambiguous if a large object has that number. Columns of type oid or lo are always
	// read.
	LargeObjects string `yaml:"large_objects" means:"auto" enum:"auto|read|none"`

	// Column with the payload's content type, or `=TEXT`.
	ContentType string `yaml:"content_type" sql:"value" default:"=application/json"`

	// Column with a JSON object whose members are sent as headers.
	Headers string `yaml:"headers" sql:"value"`

	// List of columns to send as headers. To rename one, write `HEADER=COLUMN`, as in
	// `tenant=tenant_id`.
	HeaderColumns []string `yaml:"header_columns" sql:"header" means:"none"`

	// Column with the message's target, or `=TEXT`. It is sent as the header `topic`, so the
	// destination can use `to: "{header.topic}"`.
	Topic string `yaml:"topic" sql:"value"`

	// Column with the row's creation time.
	CreatedAt string `yaml:"created_at"`

	// Column with the earliest delivery time. If it is NULL, the event is sent without delay and
	// in order.
	AvailableAt string `yaml:"available_at"`

	// Column where the relay writes the delivery time. Without `status`, NULL means that the row
	// is pending.
	PublishedAt string `yaml:"published_at"`

	// Time zone of timestamps stored without one, such as `UTC`, `+09:00` or `Asia/Seoul`. It is
	// required if such a column decides when rows are sent, recovered or deleted.
	Zone string `yaml:"zone" means:"UTC for times that decide nothing"`

	// Time zone of MySQL TIMESTAMP columns into which the application writes its local time.
	TimestampZone *TimestampZone `yaml:"timestamp_zone"`

	// Time zone in which Outrider writes MySQL's `DATETIME ... ON UPDATE` columns that are not mapped
	// as times. Use that of the application's sessions, or `server` for the server's default zone.
	OnUpdateZone string `yaml:"on_update_zone" means:"zone if a mapped DATETIME defaults to the current time, otherwise server"`

	// Unit of times stored as integers (Unix time). It is required if such a column decides when rows
	// are sent, recovered or deleted.
	Unit string `yaml:"unit" means:"ms for times that decide nothing" enum:"s|ms|us"`

	// List of columns that exclude a row from delivery: a boolean column while it is true, any
	// other column while it is not NULL.
	Except []string `yaml:"except" means:"none"`

	// SQL condition that a row must meet to be pending, such as `saga_status = 'CREATED'`. Other
	// rows are not sent or marked, and do not block their key.
	Where string `yaml:"where" means:"none"`

	// What retention does with finished rows that do not meet `where`: `delete` if they belong to this
	// source, or `keep` if they belong to another program.
	OutsideWhere string `yaml:"outside_where" means:"they are kept, and a cleanup that finds expired ones fails" enum:"delete|keep"`

	// Column with a deadline. A row that is still pending after that time is counted as expired,
	// and is not sent. If it is NULL, the row does not expire.
	ExpiresAt string `yaml:"expires_at"`

	// Age of `created_at` that a row must reach before it is sent. Use it if the application sends
	// events itself after the commit, and the relay is its fallback.
	MinAge time.Duration `yaml:"min_age" means:"none" max:"168h"`

	// Delivery status column and its values.
	Status *Status `yaml:"status"`

	// AlsoPending lists status values that mean "to be sent" in addition to Status.Pending, such as
	// RETRY. They are read but never written. In a configuration file they follow the first value
	// of status.pending.
	AlsoPending []string

	// Status values of rows that are never to be sent, such as CANCELLED. These rows are not
	// reported as unmapped and do not block their key.
	IgnoreStatus []string `yaml:"ignore_status" means:"none"`

	// Column where the relay counts attempts.
	Attempts string `yaml:"attempts"`

	// When `attempts` is incremented: after each failure, or at each claim, before the event is
	// sent.
	AttemptsCount string `yaml:"attempts_count" default:"failures" enum:"failures|claims"`

	// Column with a task's own limit on attempts, including the first. It replaces the worker's
	// limit, unless it is NULL or less than 1. Used only for tasks.
	MaxAttempts string `yaml:"max_attempts"`

	// Like `max_attempts`, for a column that does not count the first attempt: 0 allows one attempt.
	MaxRetries string `yaml:"max_retries"`

	// Column where the relay writes the last error, truncated to the column's length.
	Error string `yaml:"error"`

	// Column where a task worker writes the handler's result. A result that exceeds 1 MiB or the column
	// is marked as truncated. Used only for tasks.
	Result string `yaml:"result"`

	// Column where the relay writes the time of the next retry. The row is not sent before that
	// time.
	NextAttempt string `yaml:"next_attempt"`

	// Column where the relay identifies itself when it claims the row. Requires
	// `status.publishing`.
	ClaimedBy string `yaml:"claimed_by"`

	// Column where the relay writes the time at which it made or last renewed the claim. Requires
	// `status.publishing`.
	ClaimedAt string `yaml:"claimed_at"`

	// Age of `claimed_at` at which a claim expires and the row can be sent again. Running relays
	// renew their claims before then. If `claimed_at` is NULL, another publisher's claim never
	// expires.
	StuckAfter time.Duration `yaml:"stuck_after" default:"5m" min:"1s" max:"168h"`

	// Optimistic locking column, which the relay increments on every update. Do not map an
	// aggregate version or schema version here.
	Version string `yaml:"version"`

	// How delivery is recorded. `mark` sets `status` or `published_at`. `delete` deletes the row.
	// `note` leaves the row unchanged and stores its ID in `outbox_row_done`.
	Delivered string `yaml:"delivered" means:"mark if status or published_at is mapped, otherwise note" enum:"mark|delete|note"`

	// Further columns that the relay writes when it marks a row as delivered, each with a value or
	// a SQL expression, as in `{saga_status: STARTED, updated_at: {sql: "now()"}}`.
	OnDelivery map[string]string `yaml:"on_delivery" sql:"value" means:"none"`

	// Further columns that a worker writes when it marks a task as FAILED, in the form of
	// `on_delivery`, as in `{locked_by: "NULL", finished_at: {sql: "now()"}}`. It applies only to tasks.
	OnFailure map[string]string `yaml:"on_failure" sql:"value" means:"none"`

	// List of columns of a job table that workers do not need. If this key is present, `adopt --check`
	// and `doctor` report any column that is neither mapped nor listed.
	IgnoreColumns []string `yaml:"ignore_columns" means:"none"`

	// Workers declares that task workers process the rows, so Status does not expect a relay.
	// Without NextAttempt, a delay beyond the retry delay is then stored by advancing ClaimedAt.
	Workers bool

	// RetryDelays has the retry delay that workers pass to Tasks, by task type; "" stands for all
	// other types. With Workers and without NextAttempt, reports add it to ClaimedAt to show when
	// a task is due.
	RetryDelays map[string]time.Duration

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
	if t.prefix != "" {
		return "tasks"
	}
	return "rows"
}

// NotesDeliveries reports whether Delivered is "note", which is the default without Status and PublishedAt.
// The rows of such a table do not show whether they were sent.
func (t Table) NotesDeliveries() bool { return t.withDefaults().Delivered == mapping.ByNote }

// TaskOnlyKey returns the configuration key of the first setting that a relay refuses because only
// task workers can apply it, or "".
func (t Table) TaskOnlyKey() string { return t.spec().WithDefaults().TaskOnlyKey() }

// ClaimIndex describes the index with which workers find the next task in ClaimOrder without sorting:
// its columns, and their quoted terms for CREATE INDEX. Both are nil without ClaimOrder or Status, and
// for an unknown dialect.
func (t Table) ClaimIndex(dialect outrider.Dialect) (columns, terms []string) {
	if d := sqldb.For(dialect); d != nil {
		return t.spec().WithDefaults().ClaimIndex(d)
	}
	return nil, nil
}

// Status maps the values of the delivery status column. Write SQL NULL as `"NULL"`, in quotes.
// Rows with an unmapped value are reported, but not sent or changed. If that value clearly
// means a retry, such as RETRY, the row blocks later events of its key under `order: block`.
type Status struct {
	// Name of the status column.
	Column string `yaml:"column" default:"status"`

	// Value for rows waiting to be sent. A configuration file can list several, as in
	// `[PENDING, RETRY]`; the relay writes only the first.
	Pending string `yaml:"pending" default:"PENDING"`

	// Value for claimed rows. Other publishers that recognize it do not send these rows.
	Publishing string `yaml:"publishing" means:"none"`

	// Value for delivered rows, and for rows that `match` filters out.
	Published string `yaml:"published" default:"PUBLISHED"`

	// Value for FAILED rows, which an operator must retry or skip.
	Failed string `yaml:"failed" means:"none"`

	// Value for rows discarded with `outrider skip` or `outrider discard`. It can be the value of
	// `published`, but the application's queries then count these rows as delivered.
	Discarded string `yaml:"discarded" means:"a discard requires --as-published"`
}

// TimestampZone describes MySQL TIMESTAMP columns that hold the application's local time as if it
// were the server's. Connector/J writes such values by default if the JVM's zone is not the server's.
type TimestampZone struct {
	// The application's time zone, such as `Asia/Seoul`.
	Zone string `yaml:"zone" needed:"true"`

	// List of the columns that the application writes: mapped times, those in `where`, and those with `ON UPDATE`. Omit those that the database fills.
	Columns []string `yaml:"columns" needed:"true"`
}

func (t Table) spec() mapping.Spec {
	return mapping.Spec{
		Name: t.Name, ID: t.ID, EventID: t.EventID, AggregateType: t.AggregateType, AggregateID: t.AggregateID, Type: t.Type, Key: t.Key,
		Payload: t.Payload, LargeObjects: t.LargeObjects, ContentType: t.ContentType, Headers: t.Headers,
		CreatedAt: t.CreatedAt, AvailableAt: t.AvailableAt, PublishedAt: t.PublishedAt, Zone: t.Zone, Unit: t.Unit,
		Attempts: t.Attempts, AttemptsCount: t.AttemptsCount, Error: t.Error, Result: t.Result, NextAttempt: t.NextAttempt,
		ClaimedBy: t.ClaimedBy, ClaimedAt: t.ClaimedAt, Version: t.Version, Delivered: t.Delivered,
		Order: t.Order, ClaimOrder: t.ClaimOrder, HeaderColumns: t.HeaderColumns, Except: t.Except, AlsoPending: t.AlsoPending, IgnoreStatus: t.IgnoreStatus,
		Status: (*mapping.Status)(t.Status), StuckAfter: t.StuckAfter, Unordered: t.Unordered, NoPayload: t.NoPayload, Workers: t.Workers,
		Where: t.Where, OutsideWhere: t.OutsideWhere, ExpiresAt: t.ExpiresAt, MinAge: t.MinAge, Topic: t.Topic, OnDelivery: t.OnDelivery, OnFailure: t.OnFailure,
		MaxAttempts: t.MaxAttempts, MaxRetries: t.MaxRetries, TimestampZone: (*mapping.TimestampZone)(t.TimestampZone),
		OnUpdateZone: t.OnUpdateZone, RetryDelays: t.RetryDelays, NativeTasks: t.prefix != "",
	}
}

func (t Table) withDefaults() Table {
	s := t.spec().WithDefaults()
	t.ID, t.AggregateID, t.ContentType, t.Zone, t.Unit = s.ID, s.AggregateID, s.ContentType, s.Zone, s.Unit
	t.AttemptsCount, t.StuckAfter, t.Delivered, t.Status = s.AttemptsCount, s.StuckAfter, s.Delivered, (*Status)(s.Status)
	return t
}
