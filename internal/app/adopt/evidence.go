package adopt

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// subject is a table together with its mapping, which is incomplete during inference.
type subject struct {
	db      *sample.DB
	table   *sample.Table
	mapping *rowstore.Table
	// expectedZone applies until the mapping has a zone. If it is empty, the server's zone does.
	expectedZone string
}

// evidence interprets the sample according to the mapping. It changes neither.
type evidence struct {
	subject
	counters    []string // columns that count attempts, mapped or not
	configured  bool     // the mapping comes from a configuration, so a relay may have used it
	stateSchema string   // of the relay's tables, if the source has a schema setting
}

func newEvidence(table *sample.Table, mapping *rowstore.Table) *evidence {
	e := &evidence{subject: subject{db: table.DB, table: table, mapping: mapping}}
	for _, c := range table.Columns {
		if IsCounter(c) {
			e.counters = append(e.counters, c.Name)
		}
	}
	// A counter that is never 0 belongs to the application if another one starts there.
	if starting := slices.DeleteFunc(slices.Clone(e.counters), e.neverZero); len(starting) > 0 {
		e.counters = starting
	}
	return e
}

// IsCounter reports whether a column may count attempts.
func IsCounter(c rowstore.Column) bool { return isNumber(c) && attemptsRole.names(c.Name) }

// conventional reports whether the table has the complete layout of the outbox pattern: a typed
// aggregate, an event type, a unique event ID or a key, a status, attempts and published_at. Its
// columns leave little for a publisher to decide in code.
func (e *evidence) conventional() bool {
	t := e.mapping
	return aggregateTypeRole.names(t.AggregateType) && aggregateIDRole.names(t.AggregateID) && t.Type != "" &&
		(e.table.Column(t.EventID).Unique || e.columnFor(keyRole) != "") &&
		e.columnFor(statusRole) != "" && plain(e.columnFor(sentTimeRole)) == "publishedat" && len(e.counters) > 0
}

// needsConfirmation reports whether failed rows, failure marks and missing delivered rows raise
// questions. In a conventional table, they have their usual meaning.
func (e *evidence) needsConfirmation() bool {
	return len(e.table.Rows) >= minEvidence && !e.conventional()
}

// neverZero reports whether the table has rows, and a column is set in all of them.
func (e *evidence) neverZero(column string) bool {
	return len(e.table.Rows) > 0 && e.table.Rows.CountSet(column) == len(e.table.Rows)
}

// currentTime matches a default that gives all rows of a statement or transaction the same time.
var currentTime = regexp.MustCompile(`(?i)\b(?:now\(\)|current_timestamp|localtimestamp|transaction_timestamp)`)

// attemptLimit returns a column such as max_retries, or "".
func (e *evidence) attemptLimit() string {
	if mapped := cmp.Or(e.mapping.MaxAttempts, e.mapping.MaxRetries); mapped != "" {
		return mapped
	}
	for _, c := range e.table.Columns {
		if rest, ok := strings.CutPrefix(plain(c.Name), "max"); ok && isNumber(c) && attemptsRole.names(rest) {
			return c.Name
		}
	}
	return ""
}

// exhaustedSQL is the condition that a counter has reached the limit in another column.
func (e *evidence) exhaustedSQL(counter, limit string) string {
	count, most := e.db.Quote(counter), e.db.Quote(limit)
	switch limit { // a mapped limit that allows no attempt counts as NULL
	case e.mapping.MaxAttempts:
		return most + " > 0 and " + count + " >= " + most
	case e.mapping.MaxRetries:
		return most + " >= 0 and " + count + " > " + most
	}
	return count + " > 0 and " + count + " >= " + most
}

// plain removes case and underscores, so that EventType and event_type are equal.
func plain(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

func isNumber(c rowstore.Column) bool { return c.Is("number") }

func isText(c rowstore.Column) bool { return c.Is("text") }

func isID(c rowstore.Column) bool {
	return c.Is("text") || c.Is("uuid") || c.Is("bytes")
}

func isLarge(c rowstore.Column) bool {
	kind := strings.ToLower(c.Type)
	return sample.IsJSON(c) || strings.HasSuffix(kind, "blob") || strings.HasSuffix(kind, "text") || slices.Contains([]string{"bytea", "oid", "lo"}, kind)
}

func (e *evidence) holdsDocuments(c rowstore.Column) bool {
	return sample.IsJSON(c) || e.table.AllMatch(c, documentValue)
}

func (e *evidence) deliveredRows() sample.Rows {
	if s := e.mapping.Status; s != nil {
		return e.table.RowsWith(s.Column, s.Published)
	}
	return e.table.Rows.Where(func(r sample.Row) bool { return r.Has(e.mapping.PublishedAt) })
}

func (e *evidence) pendingRows() sample.Rows {
	if s := e.mapping.Status; s != nil {
		return e.table.RowsWith(s.Column, s.Pending)
	}
	return e.table.Rows.Where(func(r sample.Row) bool { return !r.Has(e.mapping.PublishedAt) })
}

// unattempted returns the rows that record no delivery attempt.
func (e *evidence) unattempted(rows sample.Rows) sample.Rows {
	for _, name := range e.counters {
		rows = rows.Where(func(r sample.Row) bool { return r.Integer(name) == 0 })
	}
	return rows
}

// columnFor returns the first column whose name denotes a role, even if it is used, or "".
func (e *evidence) columnFor(r role) string {
	for _, c := range e.table.Columns {
		if r.names(c.Name) {
			return c.Name
		}
	}
	return ""
}
