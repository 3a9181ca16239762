package mapping

import (
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Values of Conditions.State and Conditions.ShownState.
const (
	Pending    = "PENDING"
	Publishing = "PUBLISHING"
	Failed     = "FAILED"
	Discarded  = "DISCARDED"
	Published  = "PUBLISHED"
	Held       = "HELD"      // a column in Spec.Except excludes the row
	Unmatched  = "UNMATCHED" // the row is open, but does not meet Spec.Where
	Expired    = "EXPIRED"   // the row is open, and its Spec.ExpiresAt has passed
	Excluded   = "EXCLUDED"  // the row existed before a destination that starts at the end of the table
	Unmapped   = "OTHER"     // the mapping does not name the row's status value
)

// IsUnselected reports whether a value of Conditions.State is Unmatched or Expired.
func IsUnselected(state string) bool { return state == Unmatched || state == Expired }

// ExcludedAt is the done_at of Excluded rows in {done}.
const ExcludedAt = `0`

// Conditions has the SQL that selects rows by their state.
type Conditions struct {
	// Open rows are neither sent nor claimed. Pending rows are the open ones that Spec.Except and
	// Selection.Selected allow. They can be younger than Spec.MinAge.
	Open, Pending string
	// Expired rows would be pending without their deadline. It is empty unless Spec.ExpiresAt is mapped.
	Expired string
	// Claimed is empty unless Spec.MarksClaims is true.
	Claimed string
	// Unfinished rows are open, claimed or failed.
	Unfinished string
	// State is an expression with one of the values above, except Excluded. ShownState can also be Excluded.
	State, ShownState string

	Selection

	table *Table
	times *Times
	keys  *Keys

	sortsByStatus bool // see SortedBy
}

func newConditions(t *Table, times *Times, keys *Keys, selection Selection) *Conditions {
	c := &Conditions{Selection: selection, table: t, times: times, keys: keys}
	switch {
	case t.Status != nil:
		c.Open = c.StatusIn(t.PendingValues())
	case t.Delivered == ByMark:
		c.Open = t.Quote(t.PublishedAt) + ` is null`
	case t.Delivered == ByNote:
		c.Open = `not exists (select 1 ` + c.DoneEntry() + `)`
	default:
		c.Open = `1 = 1`
	}
	c.Pending = c.Open + c.allowed()
	published, others, unfinished := `not (`+c.Open+`)`, ``, c.Open
	if t.ExpiresAt != "" {
		c.Expired = c.Open + c.notExcepted() + c.Matching + ` and ` + Unless(c.Unexpired)
		others += ` when ` + c.Expired + ` then 'EXPIRED'`
	}
	if t.Where != "" {
		others += ` when ` + c.Open + c.notExcepted() + ` then 'UNMATCHED'`
	}
	if len(t.Except) > 0 {
		others += ` when ` + c.Open + ` then 'HELD'`
	}
	if t.Status != nil {
		published = c.StatusIs(t.Status.Published)
	}
	if t.MarksClaims() {
		c.Claimed = c.StatusIs(t.Status.Publishing)
		others += ` when ` + c.Claimed + ` then 'PUBLISHING'`
		unfinished += ` or ` + c.Claimed
	}
	if t.HasFailedStatus() {
		others += ` when ` + c.StatusIs(t.Status.Failed) + ` then 'FAILED'`
		unfinished += ` or ` + c.StatusIs(t.Status.Failed)
	}
	if t.HasDiscardedStatus() {
		others += ` when ` + c.StatusIs(t.Status.Discarded) + ` then 'DISCARDED'`
	}
	c.Unfinished = `(` + unfinished + `)`
	c.State = `case when ` + c.Pending + ` then 'PENDING' when ` + published + ` then 'PUBLISHED'` + others + ` else 'OTHER' end`
	c.ShownState = c.State
	if t.Delivered == ByNote {
		c.ShownState = `case when exists (select 1 ` + c.DoneEntry() + ` and d.done_at = ` + ExcludedAt + `) then 'EXCLUDED' else ` + c.State + ` end`
	}
	return c
}

// WithoutDoneTable returns the conditions for a ByNote table before {done} exists: all rows are open.
func (c *Conditions) WithoutDoneTable() *Conditions {
	t, spec := *c.table, *c.table.Spec
	spec.Delivered, t.Spec = ByDelete, &spec
	return newConditions(&t, c.times, c.keys, c.Selection)
}

// DoneEntry returns the FROM and WHERE clauses that select a row's entry in {done}, as d. The
// creation time distinguishes a new row from a deleted one that had the same ID.
func (c *Conditions) DoneEntry() string {
	return `from {done} d where d.source = ` + c.table.Literal(c.table.Source) + ` and d.row_id = ` + c.keys.DoneID() +
		` and d.made_at = ` + c.times.CreationStamp(c.table.Quoted+`.`)
}

// StatusLiteral returns a status value as a literal of the column's type.
func (c *Conditions) StatusLiteral(value string) string {
	return c.table.valueLiteral(c.table.Status.Column, value)
}

// valueLiteral returns a value that valueFits accepts as a literal of a column's type.
func (t *Table) valueLiteral(column, value string) string {
	class := t.Columns[column].Class
	switch numeric := class == sqldb.Integer || class == sqldb.Boolean && t.Kind() != outrider.Postgres; {
	case value == "NULL":
		return `null`
	case !numeric:
		return t.Literal(value)
	case value == "true":
		return `1`
	case value == "false":
		return `0`
	}
	return value
}

// IsAbsentStatus reports whether a value is the default of status.published, the column cannot hold
// it, and the relay never writes it because it deletes delivered rows.
func (t *Table) IsAbsentStatus(value string) bool {
	return t.Delivered == ByDelete && value == Published && value == t.Status.Published && valueFits("", t.Columns[t.Status.Column], value) != nil
}

// StatusIs returns the condition that the status has a value.
func (c *Conditions) StatusIs(value string) string {
	column := c.table.Quote(c.table.Status.Column)
	switch {
	case value == "NULL":
		return column + ` is null`
	case c.table.IsAbsentStatus(value):
		return `1 = 0`
	case c.sortsByStatus:
		return column + ` in (` + c.StatusLiteral(value) + `, ` + c.StatusLiteral(value) + `)`
	}
	return column + ` = ` + c.StatusLiteral(value)
}

// StatusIn returns the condition that the status has one of the values.
func (c *Conditions) StatusIn(values []string) string {
	if len(values) == 1 {
		return c.StatusIs(values[0])
	}
	var literals []string
	for _, value := range values {
		if value != "NULL" {
			literals = append(literals, c.StatusLiteral(value))
		}
	}
	in := c.table.Quote(c.table.Status.Column) + ` in (` + strings.Join(literals, `, `) + `)`
	if slices.Contains(values, "NULL") {
		return `(` + in + ` or ` + c.StatusIs("NULL") + `)`
	}
	return in
}

// Unset returns the condition that a column of Spec.Except does not exclude a row.
func (c *Conditions) Unset(name string) string {
	switch t := c.table; {
	case t.Columns[name].Class != sqldb.Boolean:
		return t.Quote(name) + ` is null`
	case t.Kind() == outrider.Postgres:
		return t.Quote(name) + ` is not true`
	default:
		return `coalesce(` + t.Quote(name) + `, 0) = 0`
	}
}

// notExcepted returns the end of a condition that no column of Spec.Except excludes a row.
func (c *Conditions) notExcepted() (where string) {
	for _, name := range c.table.Except {
		where += ` and ` + c.Unset(name)
	}
	return where
}

// allowed returns the end of a condition that an open row is pending.
func (c *Conditions) allowed() string { return c.notExcepted() + c.Selected() }

// Claimable returns the condition that a row is pending, or has the claimed status and is one of
// inPlace, the rows that wait for a retry in place.
func (c *Conditions) Claimable(inPlace []SortKey) (where string, args []any) {
	if len(inPlace) == 0 || c.Claimed == "" {
		return c.Pending, nil
	}
	in, args := c.keys.In(inPlace)
	return `(` + c.Open + ` or ` + c.Claimed + ` and ` + in + `)` + c.allowed(), args
}

// NeverExpires returns the condition that a row is claimed, and that its claim time is unknown or
// more than Spec.StuckAfter in the future.
func (c *Conditions) NeverExpires() string {
	t := c.table
	if t.ClaimedAt == "" {
		return c.Claimed + c.Owned
	}
	at := `(` + c.times.Micros(t.ClaimedAt) + `)`
	return c.Claimed + c.Owned + ` and (` + at + ` is null or ` + at + ` > ` + t.Now() + ` + ` + strconv.FormatInt(t.StuckAfter.Microseconds(), 10) + `)`
}

// PendingRanges splits Pending by status value. An index on the status returns the rows of one
// value in order, whereas the combined condition would sort the whole backlog.
func (c *Conditions) PendingRanges() []string {
	if len(c.table.AlsoPending) == 0 {
		return []string{c.Pending}
	}
	var ranges []string
	for _, value := range c.table.PendingValues() {
		ranges = append(ranges, c.StatusIs(value)+c.allowed())
	}
	return ranges
}

// Undelayed returns the PendingQuery.Where for rows that have no available_at.
func (c *Conditions) Undelayed() string {
	if c.table.AvailableAt == "" {
		return ``
	}
	return ` and ` + c.table.Quote(c.table.AvailableAt) + ` is null`
}

// PendingQuery describes a query for the first pending rows.
type PendingQuery struct {
	Where    string   // further conditions, beginning with " and "
	OmitKeys []string // see Table.WithoutKeys
	OmitIDs  []int64  // see Table.CanOmitIDs
	ByTime   string   // a time column that takes precedence over the table's order
	TimeOnly bool     // leave rows with the same ByTime unordered
	Records  bool     // provide all columns of a record, not only those of the order
	Reverse  bool     // return the last rows, in descending order; requires Stored
	Stored   bool     // sort times as they are stored, which an ordinary index supports
}

// FirstPending returns the part of a query that follows FROM, and its arguments. It is one
// statement, so all rows come from one snapshot.
func (c *Conditions) FirstPending(q PendingQuery, limit int) (from string, args []any) {
	t := c.table
	var sorted []*sqldb.Column
	if q.ByTime != "" {
		sorted = append(sorted, t.Columns[q.ByTime])
	} else if t.OldestFirst() {
		sorted = append(sorted, t.Columns[t.CreatedAt])
	}
	if !q.TimeOnly {
		sorted = append(append(sorted, t.OrderColumns...), t.IDColumn)
	}
	if strings.HasPrefix(q.Where, c.Undelayed()) && t.SortsUndelayed(sorted[0].Name) {
		sorted = slices.Insert(sorted, 0, t.Columns[t.AvailableAt])
	}
	direction := ``
	if q.Reverse {
		direction = ` desc`
	}
	orderBy := func(table, prefix string) string {
		terms := make([]string, len(sorted))
		for i, column := range sorted {
			if terms[i] = table + `.` + t.Quote(column.Name); !q.Stored {
				terms[i] = strings.Join(c.times.SortTerms(column, terms[i]), `, `)
			}
		}
		return ` order by ` + prefix + strings.Join(terms, direction+`, `) + direction + ` limit ?`
	}
	otherKeys, args := t.WithoutKeys(q.OmitKeys)
	otherIDs, idArgs := t.withoutIDs(q.OmitIDs)
	args = slices.Concat(args, idArgs, []any{limit})
	status := c.SortedBy(sorted[0].Name)
	rest := q.Where + otherKeys + otherIDs + orderBy(t.Quoted, status.StatusOrder(q.Reverse))
	if len(t.AlsoPending) == 0 {
		return t.ByStatus + ` where ` + status.Pending + rest, args
	}
	var columns []string
	if q.Records {
		columns = t.quoteAll(t.RecordColumns())
	} else {
		for _, column := range sorted {
			columns = append(columns, t.Quote(column.Name))
		}
		slices.Sort(columns)
	}
	list := strings.Join(slices.Compact(columns), `, `)
	var branches []string
	for _, where := range status.PendingRanges() {
		branches = append(branches, `select * from (select `+list+` from `+t.ByStatus+` where `+where+rest+`) branch`)
	}
	return `(` + strings.Join(branches, ` union all `) + `) merged` + orderBy(`merged`, ``), append(slices.Repeat(args, len(branches)), limit)
}

func (t *Table) quoteAll(names []string) []string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = t.Quote(name)
	}
	return quoted
}
