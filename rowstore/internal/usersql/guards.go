package usersql

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Guarded returns the expression for a statement on rows that it cannot name in advance. On a row
// on which it fails, a Condition is true, so that a relay claims the row and marks it FAILED. Other
// expressions are NULL.
func (e *Expression) Guarded() string { return e.mark() + e.SQL }

// Omitted returns the condition that Guarded does not evaluate the expression on a row.
func (e *Expression) Omitted() string { return e.mark() + `1 = 0` }

// mark lets Guards find SQL that is valid as it is until a row has failed.
func (e *Expression) mark() string { return sqldb.Verbatim(`/* ` + e.Key + ` */`) }

// Guards implements Expression.Guarded. SQL cannot catch an error. After a statement has failed,
// Guards therefore finds the rows at fault, and rewrites later statements to omit the expression for them.
type Guards struct {
	*Table
	db         *sqldb.DB
	list       []*Expression
	unfinished string // the condition for the rows that are examined first

	searching  sync.Mutex
	nextSearch time.Time // of FindSilent; protected by searching

	mu     sync.Mutex
	failed map[*Expression]failedRows
}

// failedRows are the rows on which an expression has failed.
type failedRows struct {
	ids  map[string]any // by their literals
	list string         // of the literals
}

// NewGuards guards some checked expressions in the statements of db. unfinished is the condition
// for the rows that a relay may have to send.
func NewGuards(ctx context.Context, db *sqldb.DB, t *Table, expressions []*Expression, unfinished string) *Guards {
	g := &Guards{Table: t, db: db, list: expressions, unfinished: unfinished, failed: map[*Expression]failedRows{}}
	if len(expressions) > 0 {
		db.SetRewriter(g)
	}
	// A new process must count the same rows as a relay. The search fails if the delivery state
	// tables do not exist yet, and maintenance reports any other error.
	_ = g.FindSilent(ctx, 0, nil)
	g.nextSearch = time.Time{}
	return g
}

// ExamineAllRows makes every search include finished rows. Otherwise, failing rows that keep arriving
// can postpone the search for a finished one indefinitely. Call it before any concurrent use.
func (g *Guards) ExamineAllRows() { g.unfinished = `1 = 1` }

// Rewrite implements sqldb.Rewriter.
func (g *Guards) Rewrite(query string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	for e, rows := range g.failed {
		omitted, substitute := g.ID+` in (`+rows.list+`)`, `null`
		if e.use == Condition {
			substitute = `true`
		}
		query = strings.NewReplacer(e.Guarded(), `(case when `+omitted+` then `+substitute+` else `+e.SQL+` end)`, e.Omitted(), omitted).Replace(query)
	}
	return query
}

// Recover implements sqldb.Rewriter.
func (g *Guards) Recover(ctx context.Context, query, sent string) (bool, error) {
	used := slices.DeleteFunc(slices.Clone(g.list), func(e *Expression) bool { return !strings.Contains(query, e.Guarded()) })
	if len(used) == 0 { // as for the queries of a search, which must not wait for themselves
		return false, nil
	}
	g.searching.Lock()
	defer g.searching.Unlock()
	var err error
	for _, where := range []string{g.unfinished, `1 = 1`} { // the first fails without the delivery state tables
		if g.Rewrite(query) == sent {
			err = g.find(ctx, used, where)
		}
	}
	return g.Rewrite(query) != sent, err
}

// FindSilent evaluates the Condition, and another expression unless it is nil, on the unfinished
// rows of a MySQL or MariaDB table. These servers report some invalid values only as warnings, so
// that no statement fails. After a search, calls return at once for at least pause.
func (g *Guards) FindSilent(ctx context.Context, pause time.Duration, other *Expression) error {
	const pauseFactor = 20 // limits the share of time that searches take
	if g.Kind() != outrider.MySQL || len(g.list) == 0 || !g.searching.TryLock() {
		return nil
	}
	defer g.searching.Unlock()
	began := time.Now()
	if began.Before(g.nextSearch) {
		return nil
	}
	err := g.find(ctx, slices.DeleteFunc(slices.Clone(g.list), func(e *Expression) bool { return e.use != Condition && e != other }), g.unfinished)
	g.nextSearch = time.Now().Add(max(pause, pauseFactor*time.Since(began)))
	return err
}

// find records the rows that satisfy a condition and on which some expressions fail. If there are
// any, it also forgets the rows on which an expression no longer fails.
func (g *Guards) find(ctx context.Context, expressions []*Expression, where string) error {
	q := g.db.With(ctx)
	for _, e := range expressions {
		if err := q.Try(nil, `select max(`+e.probe()+`) from `+g.Quoted+` where `+where); err == nil {
			continue
		} else if !sqldb.IsDataError(err) {
			return err
		}
		g.mu.Lock()
		known := slices.Collect(maps.Values(g.failed[e].ids))
		g.mu.Unlock()
		ids, err := g.search(q, e, known, where)
		if err != nil {
			return err
		}
		g.mu.Lock()
		g.set(e, ids)
		g.mu.Unlock()
	}
	return nil
}

// set replaces the failed rows of an expression. The caller holds mu.
func (g *Guards) set(e *Expression, ids map[string]any) {
	if len(ids) == 0 {
		delete(g.failed, e)
		return
	}
	g.failed[e] = failedRows{ids, strings.Join(slices.Sorted(maps.Keys(ids)), `, `)}
}

// Forget records that an expression has succeeded on some rows.
func (g *Guards) Forget(e *Expression, succeeded []any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	ids := g.failed[e].ids
	before := len(ids)
	if before == 0 {
		return
	}
	for _, id := range succeeded {
		delete(ids, g.literal(id))
	}
	if len(ids) < before {
		g.set(e, ids)
	}
}
