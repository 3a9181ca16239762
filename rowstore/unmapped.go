package rowstore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Limits of a search for unmapped status values.
const (
	unmappedValues = 32     // distinct values
	unmappedCount  = 1000   // rows counted for each value
	unmappedSample = 20_000 // rows read at each end of a table without an index on the status
)

// retryValue matches status values that clearly mean "to be sent again". Any other unmapped
// value may be final, like CANCELLED, and must not block a key.
var retryValue = regexp.MustCompile(`(?i)^(to|pending|awaiting|waiting|(wait|waiting|ready).?(for|to)|will|needs?|failed|error|scheduled)?[-_ ]?` +
	`(retry|retrying|retr[yi]able|requeued?|resend)[-_ ]?(pending|wait|waiting|scheduled|later|error|failure)?$`)

// unmapped describes the rows whose status the mapping does not know.
type unmapped struct {
	events   *events
	values   []unmappedValue
	sampled  bool             // only the ends of the table were searched
	blockers map[string]place // by key, the first row that waits for a retry
}

type unmappedValue struct {
	text  sql.NullString
	where string // selects the rows with this value
	rows  int
}

// blocks reports whether a row would overtake an unmapped row that waits for a retry.
func (u *unmapped) blocks(key string, id place) bool {
	first, ok := u.blockers[key]
	return ok && u.events.precedes(first, id)
}

// knownValues returns every status value that the mapping names.
func (e *events) knownValues() []string {
	s := e.Status
	named := slices.DeleteFunc([]string{s.Publishing, s.Published, s.Failed, s.Discarded}, func(v string) bool { return v == "" })
	return slices.Concat(e.pendingValues(), named, e.IgnoreStatus)
}

// mayBeUnmapped reports whether the status column admits a value that the mapping does not name.
func (e *events) mayBeUnmapped() bool {
	if e.Status == nil || e.native() {
		return false
	}
	c, known := e.columns[e.Status.Column], e.knownValues()
	return c.Null || len(c.Words) == 0 || slices.ContainsFunc(c.Words, func(v string) bool { return !slices.Contains(known, v) })
}

// findUnmapped searches for unmapped rows. Its cost does not grow with the table.
func (s *Store) findUnmapped(ctx context.Context) (*unmapped, error) {
	e, u := s.events, &unmapped{events: s.events, blockers: map[string]place{}}
	if !e.mayBeUnmapped() {
		return u, nil
	}
	indexed, err := s.statusIndexed(ctx)
	if err != nil {
		return nil, err
	}
	status, id := e.col(e.Status.Column), e.col(e.ID)
	unknown := ` where (` + e.isAny(e.knownValues()) + `) is not true`
	from := e.scan
	var candidates string
	if indexed {
		if candidates, err = s.distinctStatus(ctx); err != nil {
			return nil, err
		}
		candidates += unknown
	} else {
		end := func(direction string) string {
			return `select * from (select ` + id + `, ` + status + ` from ` + e.table + ` order by ` + id + direction + ` limit ` + strconv.Itoa(unmappedSample) + `) edge` + unknown
		}
		from = `(` + end(``) + ` union ` + end(` desc`) + `) sample`
		candidates = from
		if err := s.row(ctx, []any{&u.sampled}, `select count(*) > ? from (select 1 from `+e.table+` limit ?) head`, 2*unmappedSample, 2*unmappedSample+1); err != nil {
			return nil, err
		}
	}
	if u.values, err = s.groupByStatus(ctx, candidates); err != nil {
		return nil, err
	}
	keyed := !e.Unordered && (e.Key != "" || e.AggregateID != e.ID)
	for i := range u.values {
		v := &u.values[i]
		rows := `select ` + id + ` from ` + from + ` where ` + v.where + ` limit ?`
		if indexed {
			err = s.row(ctx, []any{&v.rows}, `select count(*) from (`+rows+`) counted`, unmappedCount+1)
		}
		if err == nil && keyed && retryValue.MatchString(v.text.String) {
			err = s.findBlockers(ctx, rows, u.blockers)
		}
		if err != nil {
			return nil, err
		}
	}
	return u, nil
}

// statusIndexed reports whether an ordered index of all rows begins with the status.
func (s *Store) statusIndexed(ctx context.Context) (indexed bool, err error) {
	e := s.events
	_, table := CutName(e.Name)
	query := `select exists (select 1 from pragma_index_list(?) i, pragma_index_info(i.name) c where not i.partial and c.seqno = 0 and c.name = ?)`
	switch s.kind {
	case outrider.MySQL:
		return e.scan != e.table, nil // see hint
	case outrider.Postgres:
		table = e.table
		query = `select exists (select from pg_index i join pg_attribute a on a.attrelid = i.indrelid and a.attnum = i.indkey[0]
			join pg_opclass o on o.oid = i.indclass[0] join pg_am m on m.oid = o.opcmethod
			where i.indrelid = to_regclass(?) and a.attname = ? and i.indisvalid and i.indpred is null
				and m.amname = 'btree' and o.opcdefault and i.indcollation[0] = a.attcollation)`
	}
	err = s.row(ctx, []any{&indexed}, query, table, e.Status.Column)
	return indexed, err
}

// distinctStatus returns a derived table of the status values, with one index probe for each.
func (s *Store) distinctStatus(ctx context.Context) (string, error) {
	e := s.events
	status, limit := e.col(e.Status.Column), ` limit `+strconv.Itoa(unmappedValues)
	if e.kind == outrider.MySQL {
		return s.distinctStatusMySQL(ctx)
	}
	first := func(condition string) string {
		return `(select t.` + status + ` from ` + e.table + ` t where t.` + status + condition + ` order by 1 limit 1)`
	}
	return `(with recursive outrider_values (v) as (select ` + first(` is not null`) + ` union all
			select ` + first(` > p.v`) + ` from outrider_values p where p.v is not null)
		select * from ` + first(` is null`) + ` n union all select v from outrider_values where v is not null` + limit + `) present`, nil
}

// distinctStatusMySQL probes with constants. Depending on its statistics, MySQL reads the whole
// index for DISTINCT.
func (s *Store) distinctStatusMySQL(ctx context.Context) (string, error) {
	e := s.events
	c, status := e.columns[e.Status.Column], e.col(e.Status.Column)
	probe := func(condition string) string {
		return `(select ` + status + ` from ` + e.scan + ` where ` + status + condition + ` limit 1)`
	}
	probes := []string{probe(` is null`)}
	for _, value := range c.Words { // an enumeration sorts by position but compares as text
		probes = append(probes, probe(` = `+e.text(value)))
	}
	selected := status
	if c.class == booleans {
		selected += ` + 0`
	}
	for after := ` is not null`; len(c.Words) == 0 && len(probes) < unmappedValues; {
		var value string
		err := s.row(ctx, []any{&value}, `select `+selected+` from `+e.scan+` where `+status+after+` order by `+status+` limit 1`)
		if errors.Is(err, sql.ErrNoRows) {
			break
		}
		if err != nil {
			return "", err
		}
		if c.class != booleans {
			value = e.text(value)
		}
		probes, after = append(probes, probe(` = `+value)), ` > `+value
	}
	return `(` + strings.Join(probes, ` union all `) + `) present`, nil
}

// groupByStatus counts the rows of a derived table by status value.
func (s *Store) groupByStatus(ctx context.Context, from string) (values []unmappedValue, err error) {
	e := s.events
	status, text, literal := e.col(e.Status.Column), e.text1(e.Status.Column), `null`
	if e.kind == outrider.SQLite { // the type belongs to the value
		literal = `quote(` + status + `)`
	} else if e.kind == outrider.MySQL && e.columns[e.Status.Column].class == booleans {
		text, literal = status+` + 0`, status+` + 0`
	}
	err = s.rows(ctx, func(r *sql.Rows) error {
		var v unmappedValue
		var literal sql.NullString
		err := r.Scan(&v.text, &literal, &v.rows)
		v.where = e.is("NULL")
		if v.text.Valid {
			v.where = status + ` = ` + cmp.Or(literal.String, e.text(v.text.String))
		}
		values = append(values, v)
		return err
	}, `select `+text+`, `+literal+`, count(*) from `+from+` group by `+status+` order by 1 limit ?`, unmappedValues)
	return values, err
}

// findBlockers records the first row of each key among those whose ids a query selects.
func (s *Store) findBlockers(ctx context.Context, ids string, blockers map[string]place) error {
	e := s.events
	to := scanner{events: e}.reader()
	return s.rows(ctx, func(r *sql.Rows) error {
		var w row
		err := to.scan(r, &w)
		if first, ok := blockers[w.rec.Key]; w.rec.Key != "" && (!ok || e.precedes(w.at, first)) {
			blockers[w.rec.Key] = w.at
		}
		return err
	}, `select `+e.bare+` from `+e.byID+` where `+e.col(e.ID)+` in (select * from (`+ids+`) retries)`, countCap)
}

// valuesWarning lists the unmapped values, or is empty.
func (u *unmapped) valuesWarning(e *events) string {
	if len(u.values) == 0 {
		return ""
	}
	list := make([]string, len(u.values))
	for i, v := range u.values {
		name, count := "NULL", strconv.Itoa(min(v.rows, unmappedCount))
		if v.text.Valid {
			name = strconv.Quote(cutTo(v.text.String, 40))
		}
		if u.sampled || v.rows > unmappedCount {
			count += "+"
		}
		list[i] = name + " (" + count + ")"
	}
	return fmt.Sprintf("table %s: rows with an unmapped value in column %s are not processed: %s; add each value to status.pending, or to ignore_status if it is final",
		e.Name, e.Status.Column, strings.Join(list, ", "))
}

// blockersWarning reports the blocked keys, or is empty.
func (u *unmapped) blockersWarning(e *events) string {
	if len(u.blockers) == 0 {
		return ""
	}
	key := slices.Min(slices.Collect(maps.Keys(u.blockers)))
	return fmt.Sprintf("table %s: with order: block, rows with an unmapped retry status block later events of their key (keys: %d, such as %q after row %s); "+
		"add the value to status.pending to send these rows, or to ignore_status to skip them", e.Name, len(u.blockers), cutTo(key, 80), idText(e.idOf(u.blockers[key])))
}
