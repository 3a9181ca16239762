package tablecheck

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// Limits of a search for unmapped status values.
const (
	unmappedValues = 32     // distinct values
	unmappedCount  = 1000   // rows counted for each value
	unmappedSample = 20_000 // rows read at each end of a table without an index on the status
	maxBlockers    = 10_000 // rows read for each value that means a retry, and for the claimed status
)

// retryValue matches status values that clearly mean "to be sent again". Any other unmapped
// value may be final, like CANCELLED, and must not block a key.
var retryValue = regexp.MustCompile(`(?i)^(to|pending|awaiting|waiting|(wait|waiting|ready).?(for|to)|will|needs?|failed|error|scheduled)?[-_ ]?` +
	`(retry|retrying|retr[yi]able|requeued?|resend)[-_ ]?(pending|wait|waiting|scheduled|later|error|failure)?$`)

// Unmapped describes the rows that no relay can send: those whose status value the mapping does not
// name, and those that another publisher has claimed.
type Unmapped struct {
	// Blockers has, for each ordering key, the first such row that is claimed or waits for a retry.
	Blockers map[string]mapping.SortKey

	m       *mapping.Mapping
	values  []unmappedValue
	sampled bool                       // only the ends of the table were searched
	retries map[string]mapping.SortKey // Blockers without the claims
	claims  foreignClaims
}

type unmappedValue struct {
	text  sql.NullString
	where string // selects the rows with this value
	rows  int
}

// Blocks reports whether a row would overtake one of Blockers.
func (u *Unmapped) Blocks(eventKey string, key mapping.SortKey) bool {
	first, ok := u.Blockers[eventKey]
	return ok && u.m.Keys.Precedes(first, key)
}

// Statuses returns disjoint conditions that together select all rows: one for each status, unless there
// are too many. An index must begin with the status.
func Statuses(q sqldb.Querier, m *mapping.Mapping) (conditions []string, err error) {
	u, err := statusSearch{m, q}.run()
	known := slices.Compact(slices.Sorted(slices.Values(mappedValues(m))))
	if err != nil || u.sampled || len(known)+len(u.values) >= unmappedValues-1 {
		return []string{`1 = 1`}, err
	}
	for _, value := range known {
		conditions = append(conditions, m.Where.StatusIs(value))
	}
	for _, v := range u.values {
		conditions = append(conditions, v.where)
	}
	return conditions, nil
}

func mappedValues(m *mapping.Mapping) []string {
	known := slices.Concat(m.PendingValues(), NonEmpty(m.Status.Publishing, m.Status.Published, m.Status.Failed, m.Status.Discarded), m.IgnoreStatus)
	return slices.DeleteFunc(known, m.IsAbsentStatus)
}

// Warnings reports the unmapped values and the keys that they block.
func (u *Unmapped) Warnings() []string { return NonEmpty(u.valuesWarning(), u.blockersWarning()) }

func (u *Unmapped) valuesWarning() string {
	if len(u.values) == 0 {
		return ""
	}
	list := make([]string, len(u.values))
	for i, v := range u.values {
		name, count := "NULL", strconv.Itoa(min(v.rows, unmappedCount))
		if v.text.Valid {
			name = strconv.Quote(state.Truncate(v.text.String, 40))
		}
		if u.sampled || v.rows > unmappedCount {
			count += "+"
		}
		list[i] = name + " (" + count + ")"
	}
	return fmt.Sprintf("table %s: rows with an unmapped value in column %s are not processed: %s; add each value to status.pending, or to ignore_status if it is final",
		u.m.Name, u.m.Status.Column, strings.Join(list, ", "))
}

func (u *Unmapped) blockersWarning() string {
	if len(u.retries) == 0 {
		return ""
	}
	key := slices.Min(slices.Collect(maps.Keys(u.retries)))
	return fmt.Sprintf("table %s: with order: block, rows with an unmapped retry status block later events of their key (keys: %d, such as %q after row %s); "+
		"add the value to status.pending to send these rows, or to ignore_status to skip them", u.m.Name, len(u.retries), state.Truncate(key, 80), u.m.Keys.RowID(u.retries[key]))
}

// statusSearch finds unmapped rows. Its cost does not grow with the table.
type statusSearch struct {
	*mapping.Mapping
	q sqldb.Querier
}

func (s statusSearch) run() (*Unmapped, error) {
	u := &Unmapped{m: s.Mapping, retries: map[string]mapping.SortKey{}}
	if s.Status == nil || s.NativeTasks {
		return u, nil
	}
	known := mappedValues(s.Mapping)
	if c := s.Columns[s.Status.Column]; !c.Nullable && len(c.EnumValues) > 0 &&
		!slices.ContainsFunc(c.EnumValues, func(v string) bool { return !slices.Contains(known, v) }) {
		return u, nil
	}
	indexed, err := s.indexed()
	if err != nil {
		return nil, err
	}
	status, id := s.Quote(s.Status.Column), s.Quote(s.ID)
	unknown := ` where (` + s.Where.StatusIn(known) + `) is not true`
	from := s.ByStatus
	var candidates string
	if indexed {
		if candidates, err = s.distinct(); err != nil {
			return nil, err
		}
		candidates += unknown
	} else {
		end := func(direction string) string {
			return `select * from (select ` + id + `, ` + status + ` from ` + s.Quoted + ` order by ` + id + direction + ` limit ` + strconv.Itoa(unmappedSample) + `) edge` + unknown
		}
		from = `(` + end(``) + ` union ` + end(` desc`) + `) sample`
		candidates = from
		if err := s.q.Row([]any{&u.sampled}, `select count(*) > ? from (select 1 from `+s.Quoted+` limit ?) head`, 2*unmappedSample, 2*unmappedSample+1); err != nil {
			return nil, err
		}
	}
	if u.values, err = s.group(candidates); err != nil {
		return nil, err
	}
	for i := range u.values {
		v := &u.values[i]
		rows := `select ` + id + ` from ` + from + ` where ` + v.where + ` limit ?`
		if indexed {
			err = s.q.Row([]any{&v.rows}, `select count(*) from (`+rows+`) counted`, unmappedCount+1)
		}
		if err == nil && hasOrderingKeys(s.Mapping) && retryValue.MatchString(v.text.String) {
			err = s.findBlockers(rows, u.retries)
		}
		if err != nil {
			return nil, err
		}
	}
	return u, nil
}

// indexed reports whether an ordered index of all rows begins with the status.
func (s statusSearch) indexed() (bool, error) {
	if s.Kind() == outrider.MySQL {
		return s.ByStatus != s.Quoted, nil // it has an index hint
	}
	indexes, err := sqldb.Indexes(s.q, s.Dialect, s.Name)
	return slices.ContainsFunc(indexes, func(x sqldb.Index) bool {
		return x.Ordered && x.DefaultOrder && x.Where == "" && x.BeginsWith(s.Status.Column)
	}), err
}

// distinct returns a derived table of the status values, with one index probe for each.
func (s statusSearch) distinct() (string, error) {
	if s.Kind() == outrider.MySQL {
		return s.distinctMySQL()
	}
	status, limit := s.Quote(s.Status.Column), ` limit `+strconv.Itoa(unmappedValues)
	first := func(condition string) string {
		return `(select t.` + status + ` from ` + s.Quoted + ` t where t.` + status + condition + ` order by 1 limit 1)`
	}
	return `(with recursive outrider_values (v) as (select ` + first(` is not null`) + ` union all
		select ` + first(` > p.v`) + ` from outrider_values p where p.v is not null)
		select * from ` + first(` is null`) + ` n union all select v from outrider_values where v is not null` + limit + `) present`, nil
}

// distinctMySQL probes with constants. Depending on its statistics, MySQL reads the whole index
// for DISTINCT.
func (s statusSearch) distinctMySQL() (string, error) {
	c, status := s.Columns[s.Status.Column], s.Quote(s.Status.Column)
	probe := func(condition string) string {
		return `(select ` + status + ` from ` + s.ByStatus + ` where ` + status + condition + ` limit 1)`
	}
	probes := []string{probe(` is null`)}
	for _, value := range c.EnumValues { // an enumeration sorts by position but compares as text
		probes = append(probes, probe(` = `+s.Literal(value)))
	}
	selected := status
	if c.Class == sqldb.Boolean {
		selected += ` + 0`
	}
	for after := ` is not null`; len(c.EnumValues) == 0 && len(probes) < unmappedValues; {
		var value string
		err := s.q.Row([]any{&value}, `select `+selected+` from `+s.ByStatus+` where `+status+after+` order by `+status+` limit 1`)
		if errors.Is(err, sql.ErrNoRows) {
			break
		}
		if err != nil {
			return "", err
		}
		if c.Class != sqldb.Boolean {
			value = s.Literal(value)
		}
		probes, after = append(probes, probe(` = `+value)), ` > `+value
	}
	return `(` + strings.Join(probes, ` union all `) + `) present`, nil
}

// group counts the rows of a derived table by status value.
func (s statusSearch) group(from string) (values []unmappedValue, err error) {
	status, text, literal := s.Quote(s.Status.Column), s.Text(s.Status.Column), `null`
	if s.Kind() == outrider.SQLite { // the type belongs to the value
		literal = `quote(` + status + `)`
	} else if s.Kind() == outrider.MySQL && s.Columns[s.Status.Column].Class == sqldb.Boolean {
		text, literal = status+` + 0`, status+` + 0`
	}
	err = s.q.Rows(func(r *sql.Rows) error {
		var v unmappedValue
		var literal sql.NullString
		err := r.Scan(&v.text, &literal, &v.rows)
		v.where = s.Where.StatusIs("NULL")
		if v.text.Valid {
			v.where = status + ` = ` + cmp.Or(literal.String, s.Literal(v.text.String))
		}
		values = append(values, v)
		return err
	}, `select `+text+`, `+literal+`, count(*) from `+from+` group by `+status+` order by 1 limit ?`, unmappedValues)
	return values, err
}

// findBlockers records the first row of each ordering key among those whose IDs a query selects.
func (s statusSearch) findBlockers(ids string, blockers map[string]mapping.SortKey) error {
	return s.Records.Each(s.q, func(r *mapping.Row) {
		addBlocker(s.Mapping, blockers, r.Record.Key, r.Key)
	}, `select `+s.Records.Bare+` from `+s.ByID+` where `+s.Quote(s.ID)+` in (select * from (`+ids+`) retries)`+s.Where.Owned+s.Where.Unexpired, maxBlockers)
}

// addBlocker records a row unless an earlier one blocks its ordering key.
func addBlocker(m *mapping.Mapping, blockers map[string]mapping.SortKey, key string, row mapping.SortKey) {
	if first, ok := blockers[key]; key != "" && (!ok || m.Keys.Precedes(row, first)) {
		blockers[key] = row
	}
}

// hasOrderingKeys reports whether several rows can have the same ordering key.
func hasOrderingKeys(m *mapping.Mapping) bool {
	return !m.Unordered && (m.Key != "" || m.AggregateID != m.ID)
}
