// Package capture copies the rows that an application inserts into its own table to the
// native outbox. It holds the mapping, the stored state and trigger capture, and imports
// no driver. Package pgcdc adds capture from the PostgreSQL write-ahead log.
package capture

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// Mode is how inserts are observed.
type Mode string

// The modes.
const (
	Log     Mode = "log"
	Trigger Mode = "trigger"
)

// Start is where a new capture begins.
type Start string

// The starting points.
const (
	FromSnapshot Start = "snapshot" // copy the existing rows; the default
	FromNow      Start = "now"      // ignore them
	FromSlot     Start = "slot"     // continue from another program's replication slot
)

// Spec describes what to capture.
type Spec struct {
	Mode  Mode
	Start Start
	// Schema is empty for a table on the search path, or in the current MySQL database.
	Schema, Table string
	Mapping
	// Slot and Publication default to a name derived from the database and schema.
	Slot, Publication string
	// MessagePrefixes selects logical decoding messages. "*" matches any prefix.
	MessagePrefixes []string
	// CompileRows is set for the copies of an adopted table. Its result replaces Mapping, which then only identifies the settings.
	CompileRows func(context.Context) (*RowSQL, error)
}

// Mapping names the column of each event field, as rowstore.Table does.
type Mapping struct {
	ID, EventID, AggregateID, Key string
	// These three can be constants, written as "=TEXT".
	AggregateType, Type, ContentType string
	Payload, Headers                 string
	HeaderColumns                    []HeaderColumn
	CreatedAt, AvailableAt           string
	Zone, Unit                       string
	Unordered                        bool
	TimestampZone                    *TimestampZone `json:",omitempty"`
	// Selection identifies the settings that select the rows of an adopted table.
	Selection string `json:",omitempty"`
	// Order sorts existing rows when they are copied.
	Order []string `json:"-"`
}

// TimestampZone is the zone of some MySQL TIMESTAMP columns, as in rowstore.TimestampZone.
type TimestampZone struct {
	Zone    string
	Columns []string
}

// HeaderColumn is a column that is sent as a header.
type HeaderColumn struct{ Header, Column string }

// Limits of a mappable row.
const (
	MaxKeyBytes = 2048
	// Earlier times, such as the zero values of programming languages, are treated as NULL.
	MinMicros = 1_000_000
	// MaxMicros is the end of the year 9999.
	MaxMicros = 253402300799_999_999
)

// Values of header.Error that all modes share.
const (
	ProblemNoID    = "the ID is NULL or missing"
	ProblemLongKey = "the key exceeds 2048 bytes"
	ProblemTime    = "created_at or available_at is not a supported time"
)

// DefaultContentType applies if no content type is mapped, or if its column is NULL.
const DefaultContentType = "application/json"

func (m Mapping) withDefaults() Mapping {
	m.ID = cmp.Or(m.ID, "id")
	m.AggregateID = cmp.Or(m.AggregateID, m.ID)
	m.Zone = cmp.Or(m.Zone, "UTC")
	m.Unit = cmp.Or(m.Unit, "ms")
	return m
}

// FieldColumns returns the mapped columns, except for HeaderColumns and Order.
func (m Mapping) FieldColumns() (names []string) {
	for _, name := range []string{m.AggregateType, m.Type, m.ContentType} {
		if name != "" && !strings.HasPrefix(name, "=") {
			names = append(names, name)
		}
	}
	for _, name := range []string{m.ID, m.EventID, m.AggregateID, m.Key, m.Payload, m.Headers, m.CreatedAt, m.AvailableAt} {
		if name != "" {
			names = append(names, name)
		}
	}
	return names
}

// sentColumns returns the columns that events are made from.
func (m Mapping) sentColumns() []string {
	names := m.FieldColumns()
	for _, h := range m.HeaderColumns {
		names = append(names, h.Column)
	}
	return names
}

// MicrosPerUnit scales times that are stored as integers.
func (m Mapping) MicrosPerUnit() int64 {
	switch m.Unit {
	case "s":
		return 1_000_000
	case "us":
		return 1
	}
	return 1000
}

func (m Mapping) location() (*time.Location, error) {
	if t, err := time.Parse("-07:00", m.Zone); err == nil {
		_, offset := t.Zone()
		return time.FixedZone(m.Zone, offset), nil
	}
	zone, err := time.LoadLocation(m.Zone)
	if err != nil {
		return nil, fmt.Errorf("table.zone: %w; use UTC, an offset such as +09:00, or a name such as Asia/Seoul", err)
	}
	return zone, nil
}

func (m Mapping) digest() string {
	text, _ := json.Marshal(m) // strings always encode
	return digest(string(text))
}

// digest is a short hash for use in identifiers.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}

// Backfill selects the existing rows to copy. Rows whose event is in the outbox are never copied again.
type Backfill struct {
	// Skip copies no rows.
	Skip bool
	// Since omits rows that were created earlier. It requires Mapping.CreatedAt.
	Since time.Time
	// Undelivered omits the rows that the first destination of an adopted table has received.
	// It also omits those whose copy is FAILED, which Recopy repairs.
	Undelivered bool
	// before selects only the rows that the same Since omits.
	before time.Time
	// countUpTo ends the count of an adopted table's rows at that number, unless it is 0.
	countUpTo int
	// replace is set by Recopy to the row IDs of the copies to replace, separated by commas.
	replace string
}

// Mechanism creates and drops the database objects of one Mode. Its methods are called
// with the administration lock held.
type Mechanism interface {
	// Attach starts capturing, copies existing rows, and saves the State. previous is nil
	// the first time. It returns the number of rows copied.
	Attach(ctx context.Context, p *Plan, previous *State, rows Backfill) (int64, error)
	// Detach drops the objects, if they exist.
	Detach(ctx context.Context, db DB, s *State) error
}
