package rowstore

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/query"
)

// Observer reads a table that another publisher serves, as a relay would read it. It writes
// nothing, locks no row and needs no migration.
type Observer struct {
	// Table is the mapping with its defaults.
	Table Table
	// Columns are the columns that the role can read, and Denied the names of the others.
	Columns []Column
	Denied  []string
	// Recency is the column by which Newest sorts, or "" if no column shows which rows are new.
	Recency string

	reader *query.Observer
}

// RowState is the state of a row according to a mapping.
type RowState string

// The states of an Observation.
const (
	RowDue          RowState = "due"          // a relay would send the row now
	RowLater        RowState = "later"        // pending, but not yet due
	RowClaimed      RowState = "claimed"      // has the status Status.Publishing
	RowDelivered    RowState = "delivered"    // marked as published
	RowFailed       RowState = "failed"       // has the status Status.Failed
	RowExcluded     RowState = "excluded"     // discarded, ignored, expired, or rejected by a Filter
	RowUnrecognized RowState = "unrecognized" // has a status that the mapping does not name
)

var rowStates = map[string]RowState{
	query.Due: RowDue, mapping.Pending: RowLater, mapping.Publishing: RowClaimed, mapping.Published: RowDelivered,
	mapping.Failed: RowFailed, mapping.Unmapped: RowUnrecognized,
}

// Filter is a column of Table.Except, or one of the conditions that AND joins in Table.Where.
type Filter struct {
	// Key is except or where, and Text is the column or the condition.
	Key, Text string
	// Columns are the columns that the filter reads.
	Columns []string
}

// Observation is a row at one moment.
type Observation struct {
	PreviewRow
	State RowState
	// At is the database's time of the query.
	At time.Time
	// Values has the first 2,048 characters of each column that is not NULL.
	Values map[string]string
	// Times has the columns that are timestamps or are mapped as times, unless they are NULL.
	Times map[string]time.Time
	// Rejected lists the filters that the row does not meet, whatever its status.
	Rejected []Filter
}

// Observe checks a mapping against its table and returns an Observer.
func Observe(ctx context.Context, pool *sql.DB, kind outrider.Dialect, t Table) (*Observer, error) {
	reader, err := query.Observe(ctx, sqldb.New(pool, kind, sqldb.Options{Prefix: mapping.AdoptedPrefix}), t.spec())
	if err != nil {
		return nil, err
	}
	return &Observer{Table: t.withDefaults(), Columns: publicColumns(reader.Columns), Denied: reader.Denied, Recency: reader.Recency, reader: reader}, nil
}

// Newest returns the IDs of the rows with the largest values of Recency, in descending order, and
// those values. Without Recency, it returns the largest IDs, and all values are 0.
func (o *Observer) Newest(ctx context.Context, limit int) (ids []string, ranks []int64, err error) {
	return o.reader.Newest(ctx, limit)
}

// Due returns the IDs of the first rows that a relay would send now.
func (o *Observer) Due(ctx context.Context, limit int) ([]string, error) {
	return o.reader.Due(ctx, limit)
}

// Read returns those of some rows that exist. The IDs must come from Newest or Due. Unless content
// is true, only Record.Row is meaningful in an Observation's PreviewRow.
func (o *Observer) Read(ctx context.Context, ids []string, content bool) ([]Observation, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	rows, err := o.reader.Read(ctx, ids, content)
	if err != nil {
		return nil, err
	}
	found := make([]Observation, len(rows))
	for i, r := range rows {
		state, ok := rowStates[r.State]
		if !ok {
			state = RowExcluded
		}
		found[i] = Observation{PreviewRow: PreviewRow{Record: r.Record, Large: r.Large, Err: r.Unreadable}, State: state, At: r.At, Values: r.Values, Times: r.Times}
		for _, f := range r.Rejected {
			found[i].Rejected = append(found[i].Rejected, Filter(f))
		}
	}
	return found, nil
}

// HasRelay reports whether a relay is registered for the table. It reports false if the role
// cannot read outbox_row_relays.
func (o *Observer) HasRelay(ctx context.Context) bool { return o.reader.HasRelay(ctx) }

// HasUpdateTrigger reports whether the role can see a trigger that runs when a row is updated.
func (o *Observer) HasUpdateTrigger(ctx context.Context) (bool, error) {
	return o.reader.HasUpdateTrigger(ctx)
}
