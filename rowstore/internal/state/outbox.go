// Package state writes delivery state: the status columns of event rows, and the tables that
// Outrider keeps next to them. Each type covers one table, or one rule that spans several.
// delivered.go marks rows as delivered.
//
// In queries, a name in braces, such as {exceptions}, is a table with the store's prefix.
package state

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// MaintenanceBatch is the number of rows in one transaction of maintenance.
const MaintenanceBatch = 1000

// ReadyIndex is the index of outbox_tasks on the pending tasks that are due.
const ReadyIndex = "outbox_tasks_ready_idx"

// Outbox is an open table: its mapping, its connections and the writers of its state.
type Outbox struct {
	*mapping.Mapping
	// DB is for claims, commits and operators. Background is for renewals, polling and
	// maintenance. Both are one pool if it comes from package connpool, where the context selects the class.
	DB, Background *DB
	Log            *slog.Logger

	Rows       *EventRows      // the event table
	States     *DeliveryStates // {exceptions}
	Flags      *Flags          // {exceptions} under another source, and outbox_overrides
	Troubles   Troubles        // {exceptions} under a third source
	Deletions  Deletions       // {exceptions} under a fourth source
	Done       *DoneTable      // {done}
	Claims     *Claims         // {claims}
	Sources    *Sources        // {sources}
	Relays     *Relays         // {relays}
	Holds      Holds           // {rates} under another source
	GroupHolds Holds           // the same, by GroupName
	GroupRates Holds           // the next start of each group under its rate, by GroupName
	Costs      Costs           // {rates} under two more sources
	FailedKeys *FailedKeys
	Batches    Batches // {batches}
	Finisher   *Finisher
	Revisions  *Revisions
	Isolation  *Isolation
	Reconciler *Reconciler

	LockWaiters LockWaiters // shared by the workers of the table
}

// NewOutbox connects the writers of a table. presence may be nil.
func NewOutbox(m *mapping.Mapping, db, background *sqldb.DB, presence Presence, log *slog.Logger) *Outbox {
	o := &Outbox{Mapping: m, DB: &DB{db}, Background: &DB{background}, Log: log}
	o.Rows, o.States, o.Claims = &EventRows{m: m}, &DeliveryStates{recordTable[*DeliveryState]{m, m.Source, decodeState}}, &Claims{m}
	o.Done, o.Holds = &DoneTable{m: m}, Holds{"holds of " + m.Source}
	o.GroupHolds = Holds{"group holds of " + m.Source}
	o.GroupRates, o.Costs = Holds{"group rates of " + m.Source}, Costs{Holds{"costs of " + m.Source}, Holds{"cost types of " + m.Source}, Holds{"cost charges of " + m.Source}}
	o.FailedKeys = &FailedKeys{m, o.Rows}
	o.Flags, o.Batches = newFlags(m, o.States), Batches{o}
	o.Troubles = Troubles{&recordTable[*troubleRecord]{m, "troubles of " + m.Source, decodeTrouble}}
	o.Deletions = Deletions{&recordTable[DeletionCount]{m: m, source: "deletions of " + m.Source}}
	o.Sources = &Sources{m: m, done: o.Done}
	o.Relays = newRelays(m, o.Background, presence)
	o.Revisions = &Revisions{m: m, rows: o.Rows, flags: o.Flags, log: log}
	o.Finisher = &Finisher{m, o.Rows, o.States, o.Flags, o.Done, o.Revisions}
	o.Isolation = &Isolation{m, o.Rows, o.States, o.Flags, o.Finisher, o.Sources, log}
	o.Reconciler = &Reconciler{m: m, states: o.States, sources: o.Sources, deletions: o.Deletions, log: log}
	return o
}

// RequireNativeTasks returns an error that names a feature of outbox_tasks if the table is adopted.
func (o *Outbox) RequireNativeTasks(feature string) error {
	if o.NativeTasks {
		return nil
	}
	return o.Unsupported("an adopted table cannot store "+feature, "use the table outbox_tasks")
}

// Row is an event row with its delivery state.
type Row struct {
	mapping.Row
	// State is nil for a row without a delivery state row.
	State *DeliveryState
	// Revision counts the changes of the content during and after deliveries. Confirmed is the
	// revision at which a delivery was last recorded.
	Revision, Confirmed int

	originalID string // the event ID that a revision has replaced
}

// KeysOf returns the sort keys of rows.
func KeysOf(rows []*Row) []mapping.SortKey {
	keys := make([]mapping.SortKey, len(rows))
	for i, r := range rows {
		keys[i] = r.Key
	}
	return keys
}

// ReadKeys returns the sort keys that a query selects from the row_id column of {exceptions}.
func ReadKeys(q sqldb.Querier, query string, args ...any) (keys []mapping.SortKey, err error) {
	err = q.Rows(func(r *sql.Rows) error {
		var key []byte
		err := r.Scan(&key)
		keys = append(keys, mapping.SortKey(key))
		return err
	}, query, args...)
	return keys, err
}

// ReadOpen reads those of some rows that are open, without their content, in the order of keys.
func ReadOpen(q sqldb.Querier, m *mapping.Mapping, keys []mapping.SortKey) (rows []*mapping.Row, err error) {
	in, args := m.Keys.In(keys)
	found := map[mapping.SortKey]*mapping.Row{}
	err = m.Records.Each(q, func(r *mapping.Row) { found[r.Key] = r },
		`select `+m.Records.Bare+` from `+m.ByID+` where `+m.Narrow(in, m.Where.Open), args...)
	for _, key := range keys {
		if r := found[key]; r != nil {
			rows = append(rows, r)
		}
	}
	return rows, err
}

// SendReader reads rows that are about to be sent. With each row, it reads the highest flagged
// sort key, the fingerprint, and the outbox's number, which another process can replace.
type SendReader struct {
	// Columns is the select list. Like mapping.Records.Full, it has one placeholder and needs Records.Join.
	Columns string

	reader   *mapping.Reader
	lastFlag []byte
}

// NewSendReader returns a SendReader for one or more queries.
func (o *Outbox) NewSendReader() *SendReader {
	number := `coalesce((select outrider_source.number from {sources} outrider_source where outrider_source.source = ` + o.Literal(o.Source) + `), 0)`
	s := &SendReader{Columns: o.Records.Full + `, ` + o.Flags.Last() + `, ` + number + `, ` + o.Fingerprint.Joined}
	s.reader = o.Records.Reader(0, &s.lastFlag)
	s.reader.Also(&s.reader.Number, o.Fingerprint.Dest(&s.reader.Fingerprint))
	return s
}

// Also adds columns, which begin with a comma, and their destinations.
func (s *SendReader) Also(columns string, dest ...any) {
	s.Columns += columns
	s.reader.Also(dest...)
}

// Scan reads the current row.
func (s *SendReader) Scan(row mapping.RowScanner, out *Row) error {
	return s.reader.Scan(row, &out.Row)
}

// LastFlag returns the highest flagged sort key that was read with the last row, or "".
func (s *SendReader) LastFlag() mapping.SortKey { return mapping.SortKey(s.lastFlag) }

// Close closes both connection pools.
func (o *Outbox) Close() error {
	if err := errors.Join(o.DB.Pool.Close(), o.Background.Pool.Close()); err != nil {
		return fmt.Errorf("rowstore: close: %w", err)
	}
	return nil
}

// NowPlus returns the expression for a time relative to the database's, in microseconds.
func (o *Outbox) NowPlus(d time.Duration) string {
	return o.Now() + ` + ` + strconv.FormatInt(d.Microseconds(), 10)
}
