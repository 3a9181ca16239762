package mapping

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// guards lets statements use an expression on rows that they cannot name in advance, as every
// statement does with Spec.Where. SQL cannot catch an error. After a statement has failed, guards
// therefore finds the rows at fault, and rewrites later statements to omit the expression for them.
// Such a row meets Spec.Where, so that a relay claims it and marks it FAILED. Other expressions are NULL.
type guards struct {
	table      *Table
	keys       *Keys
	db         *sqldb.DB
	unfinished string // the condition for the rows that are examined first
	list       []*guard

	searching  sync.Mutex
	nextSearch time.Time  // protected by searching
	mu         sync.Mutex // protects the failures and ids of each guard
}

// guard is the state of one expression.
type guard struct {
	*expression
	// value stands for the expression in a query, and failed for the condition that it is omitted.
	// Both are valid SQL as long as no row has failed.
	value, failed string

	failures map[string]SortKey // by row ID
	ids      string             // their IDs as a list of literals
}

func newGuards(t *Table, keys *Keys, db *sqldb.DB) *guards {
	g := &guards{table: t, keys: keys, db: db}
	all := t.sql.valuesOf(slices.Concat(t.fields(), t.contents()))
	if t.sql.condition != nil {
		all = append(all, t.sql.condition)
	}
	for _, x := range all {
		mark := sqldb.Verbatim(`/* ` + x.key + ` */`)
		g.list = append(g.list, &guard{expression: x, value: mark + x.sql, failed: mark + `1 = 0`})
	}
	if len(g.list) > 0 {
		db.SetRewriter(g)
	}
	return g
}

func (g *guards) of(x *expression) *guard {
	return g.list[slices.IndexFunc(g.list, func(one *guard) bool { return one.expression == x })]
}

// Rewrite implements sqldb.Rewriter.
func (g *guards) Rewrite(query string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, one := range g.list {
		if one.ids == "" {
			continue
		}
		failed, substitute := g.table.Quote(g.table.ID)+` in (`+one.ids+`)`, `null`
		if one.key == whereKey {
			substitute = `true`
		}
		query = strings.NewReplacer(one.value, `(case when `+failed+` then `+substitute+` else `+one.sql+` end)`, one.failed, failed).Replace(query)
	}
	return query
}

// Recover implements sqldb.Rewriter.
func (g *guards) Recover(ctx context.Context, query, sent string) (bool, error) {
	used := slices.DeleteFunc(slices.Clone(g.list), func(one *guard) bool { return !strings.Contains(query, one.value) })
	if len(used) == 0 { // as for the queries of a search, which must not wait for themselves
		return false, nil
	}
	g.searching.Lock()
	defer g.searching.Unlock()
	var err error
	for _, scope := range []string{g.unfinished, `1 = 1`} {
		if g.Rewrite(query) != sent {
			break
		}
		for _, one := range used {
			// The first search also fails if the delivery state tables do not exist yet.
			if err = g.search(g.db.With(ctx), one, scope); err != nil {
				break
			}
		}
	}
	return g.Rewrite(query) != sent, err
}

// errTooManyFailures ends a search whose result would not fit into a statement.
var errTooManyFailures = fmt.Errorf("the SQL fails on more than %d rows; correct it so that it accepts every row", MaxBatch)

// search finds the rows that satisfy a condition and on which an expression fails. It also
// forgets the rows on which it no longer fails.
func (g *guards) search(q sqldb.Querier, one *guard, scope string) error {
	t := g.table
	if err := q.Try(nil, `select max(`+one.probe()+`) from `+t.Quoted+` where `+scope); !sqldb.IsDataError(err) {
		return err
	}
	g.mu.Lock()
	keys := slices.Collect(maps.Values(one.failures))
	g.mu.Unlock()
	failures, after, args := map[string]SortKey{}, ``, []any(nil)
	for first := true; first || len(keys) > 0; first = false {
		found, err := g.keys.findFailures(q, one.expression, keys)
		for key := range found {
			failures[g.keys.RowID(key)] = key
		}
		if err == nil && len(failures) > MaxBatch {
			err = fmt.Errorf("%s: %w", one.key, errTooManyFailures)
		}
		if err != nil {
			return err
		}
		if !first {
			after, args = ` and `+t.Qualified(t.ID)+` > `+t.Placeholder(t.IDColumn), []any{g.keys.ID(keys[len(keys)-1])}
		}
		if keys, err = g.keys.Select(q, t.Quoted+` where `+scope+after+` order by `+t.Qualified(t.ID)+` limit ?`, append(args, MaxBatch)...); err != nil {
			return err
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.set(one, failures)
	return nil
}

// set replaces the failures of a guard. The caller holds mu.
func (g *guards) set(one *guard, failures map[string]SortKey) {
	var ids []string
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		ids = append(ids, g.literal(g.keys.ID(failures[name])))
	}
	one.failures, one.ids = failures, strings.Join(ids, `, `)
}

func (g *guards) literal(id any) string {
	switch id := id.(type) {
	case string:
		return g.table.Literal(id)
	case []byte:
		if g.table.Kind() == outrider.Postgres {
			return `decode('` + hex.EncodeToString(id) + `', 'hex')`
		}
		return `x'` + hex.EncodeToString(id) + `'`
	}
	return fmt.Sprint(id)
}

// forget records that an expression has succeeded on some rows.
func (g *guards) forget(x *expression, keys []SortKey) {
	g.mu.Lock()
	defer g.mu.Unlock()
	one := g.of(x)
	before := len(one.failures)
	if before == 0 {
		return
	}
	for _, key := range keys {
		delete(one.failures, g.keys.RowID(key))
	}
	if len(one.failures) < before {
		g.set(one, one.failures)
	}
}

// recheckCondition evaluates Spec.Where on rows for which a query has omitted it.
func (g *guards) recheckCondition(q sqldb.Querier, rows []*Row) error {
	if len(rows) == 0 {
		return nil
	}
	x := g.table.sql.condition
	failures, err := g.keys.findFailures(q, x, keysOf(rows))
	if err != nil {
		return err
	}
	corrected := slices.DeleteFunc(keysOf(rows), func(key SortKey) bool { return failures[key] != nil })
	matching, err := g.keys.Filter(q, corrected, x.sql, ``)
	if err != nil {
		return err
	}
	g.forget(x, corrected)
	for _, row := range rows {
		row.unevaluated.condition = false
		if cause := failures[row.Key]; cause != nil {
			row.Unreadable = cause
			continue
		}
		if row.Stale = row.Stale || !slices.Contains(matching, row.Key); errors.Is(row.Unreadable, errUnevaluated) {
			row.Unreadable = nil
		}
	}
	return nil
}

// FindSilentFailures evaluates Spec.Where, and further settings that are used in conditions, on the
// unfinished rows of a MySQL or MariaDB table. These servers report some invalid values only as
// warnings, so that no statement fails. After a search, calls return at once for at least pause.
func (t *Table) FindSilentFailures(ctx context.Context, pause time.Duration, settings ...string) error {
	const pauseFactor = 20 // limits the share of time that searches take
	g, began := t.guards, time.Now()
	if t.Kind() != outrider.MySQL || len(g.list) == 0 || !g.searching.TryLock() {
		return nil
	}
	defer g.searching.Unlock()
	if began.Before(g.nextSearch) {
		return nil
	}
	defer func() { g.nextSearch = time.Now().Add(max(pause, pauseFactor*time.Since(began))) }()
	for _, one := range g.list {
		if one.key != whereKey && !slices.ContainsFunc(settings, func(s string) bool { return t.sql.values[s] == one.expression }) {
			continue
		}
		if err := g.search(g.db.With(ctx), one, g.unfinished); err != nil {
			return err
		}
	}
	return nil
}

// start finds the silent failures of Spec.Where, so that a new process counts the same rows as a relay.
func (g *guards) start(ctx context.Context, unfinished string) {
	g.unfinished = unfinished
	_ = g.table.FindSilentFailures(ctx, 0) // the delivery state tables may not exist yet; maintenance reports other errors
	g.nextSearch = time.Time{}
}

// Value returns a column or an expression for use in a condition. Unlike Text, it does not convert a column.
func (t *Table) Value(setting string) string {
	if IsExpression(setting) {
		return t.Text(setting)
	}
	return t.Qualified(setting)
}

// OrFailed extends a condition on the Value of a setting to the rows on which its expression fails.
func (t *Table) OrFailed(setting, condition string) string {
	if x := t.sql.values[setting]; x != nil {
		return `(` + condition + ` or ` + t.guards.of(x).failed + `)`
	}
	return condition
}
