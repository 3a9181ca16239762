package mapping

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/sqldb/knowntable"
)

// Use is the work for which a mapping is checked.
//
// Where a wrong guess would lose, invent or reorder events, the mapping must state the answer. The
// checks read only the mapping and the table's definition, so new rows cannot make a restart fail.
// Reports need none of the answers, and therefore Compile does not ask for them.
type Use struct {
	Relay     bool // a relay polls the table
	Workers   bool // task workers claim its rows
	Retention bool // finished rows are deleted, or their payloads erased
}

// CheckUse reads the definition of a table and calls Table.CheckUse.
func CheckUse(ctx context.Context, db *sqldb.DB, spec Spec, use Use) error {
	t, err := newTable(ctx, db, spec.WithDefaults())
	if err != nil {
		return err
	}
	return t.CheckUse(ctx, db, use)
}

// CheckUse returns a *MismatchError if the mapping lacks an answer that a use needs, or if the
// table can keep a rolled-back row or lose a committed one.
func (t *Table) CheckUse(ctx context.Context, db *sqldb.DB, use Use) error {
	mistakes := t.unstatedTimes(use.Retention)
	if use.Relay {
		mistakes = append(mistakes, t.CheckOrder(), t.libraryRows())
	}
	if use.Relay || use.Workers {
		rules, args := dbcheck.TableRules(t.Dialect, t.Name)
		refusal, err := dbcheck.RequireDurable(rules, func(query string, message, fix *string) error {
			return db.Row(ctx, []any{message, fix}, query, args...)
		})
		if err != nil {
			return db.Explain(err)
		}
		mistakes = append(mistakes, refusal)
	}
	return mismatch(mistakes...)
}

// CheckTimes is the part of CheckUse that concerns zone and unit.
func (t *Table) CheckTimes(retention bool) error { return mismatch(t.unstatedTimes(retention)...) }

// unstatedTimes returns an error for zone and for unit, if a column that needs the key decides
// which rows are sent, recovered or deleted. Other times are only shown, written or sorted.
func (t *Table) unstatedTimes(retention bool) (mistakes []error) {
	deciding := []string{t.AvailableAt, t.ExpiresAt, t.NextAttempt, t.ClaimedAt}
	if t.MinAge > 0 {
		deciding = append(deciding, t.CreatedAt)
	}
	if retention && t.Delivered != ByNote && (t.Delivered != ByDelete || t.Status != nil) { // otherwise no column has the age of a finished row
		deciding = append(deciding, t.PublishedAt, t.CreatedAt)
	}
	for _, s := range []struct {
		key, lack, fix string
		stated         bool
	}{
		{"zone", "time zone", "zone: UTC, or the zone in which the application writes, such as +09:00", t.statesZone},
		{"unit", "unit", "unit: ms for Unix time in milliseconds, unit: s for seconds, or unit: us for microseconds", t.statesUnit},
	} {
		var names []string
		for _, name := range deciding {
			if c := t.Columns[name]; c != nil && c.Class.TimeSetting(t.Kind()) == s.key && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		if len(names) > 0 && !s.stated {
			mistakes = append(mistakes, fmt.Errorf("%s: is required, because the times in %s have no %s and decide when rows are sent, recovered or deleted; add to the mapping: %s",
				s.key, strings.Join(names, ", "), s.lack, s.fix))
		}
	}
	return mistakes
}

// libraryRows refuses a known library's table unless where selects the rows for the relay.
func (t *Table) libraryRows() error {
	quoted := map[string]string{}
	for name := range t.Columns {
		quoted[knowntable.Normalize(name)] = t.Quote(name)
	}
	l := knowntable.Recognize(func(name string) bool { return quoted[name] != "" })
	switch {
	case l == nil || t.Where != "":
		return nil
	case l.BrokerRows == nil:
		return fmt.Errorf("where: is required, because the rows are %s jobs, which its workers do not run once the relay has finished them; "+
			"if the consumer runs the jobs instead, stop those workers and add to the mapping: where: %q", l.Name, knowntable.AllRows)
	}
	return fmt.Errorf("where: is required, because %s also keeps the application's own work in this table, which the relay would send and mark as done; "+
		"add to the mapping: where: %q", l.Name, l.BrokerRows(func(name string) string { return quoted[name] }))
}

// DiscardNeedsConsent reports whether a discard would write the status of a delivered row
// although the mapping does not ask for that.
func (s *Spec) DiscardNeedsConsent() bool {
	return s.Status != nil && s.Delivered == ByMark && !s.statesDiscarded
}

// CheckDiscard refuses a discard that needs the operator's consent and lacks it.
func (s *Spec) CheckDiscard(asPublished bool) error {
	if asPublished || !s.DiscardNeedsConsent() {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("table %s has no status value for a discarded row, and %s would mark it as delivered", s.Name, s.Status.Published),
		fmt.Sprintf("set status.discarded in the mapping to a value that the application accepts, which can be %q; or run outrider skip or discard with --as-published", s.Status.Published))
}

// Values of Spec.OutsideWhere.
const (
	deleteOutside = "delete"
	keepOutside   = "keep"
)

// ErrOutsideWhere fails a cleanup that has kept expired rows without knowing whose they are.
var ErrOutsideWhere = errors.New("expired rows do not meet where, so they may belong to another program; " +
	"add to the mapping: outside_where: delete if they are this source's rows, or outside_where: keep if they are not")

// Retainable returns the end of a condition that retention may delete or erase a finished row. It
// is empty if that applies to all.
//
// With keepOutside, the terms of where that read a column which the relay writes are ignored if there
// are others. Delivery can make such a term false, so it does not show whose row it is.
func (m *Mapping) Retainable() (where string) {
	switch m.OutsideWhere {
	case deleteOutside:
		return ``
	case keepOutside:
		_, terms := m.WhereTerms()
		all := len(terms)
		terms = slices.DeleteFunc(terms, func(x Term) bool { return slices.ContainsFunc(x.Columns, m.IsControlColumn) })
		for _, x := range terms {
			where += ` and (` + x.SQL + `)`
		}
		if 0 < len(terms) && len(terms) < all {
			return where
		}
	}
	return m.Where.Matching
}
