package pollquery

import (
	"slices"

	"github.com/outrider-dev/outrider/rowstore"
)

// convertNow replaces the session's time where a condition compares it with a local time, because
// the relay's session is not in the publisher's zone. now is as adopt.Report.LocalNow.
func (t Table) convertNow(condition string, now func(rowstore.Column) string) string {
	all, err := tokenize(condition, t.Dialect)
	if err != nil { // the mapping's check reports it
		return condition
	}
	for _, comparison := range all.comparisons() {
		columns := t.comparedWithClock(comparison)
		if len(columns) == 0 || comparison.has("select") {
			continue
		}
		local := now(columns[0])
		if local != "" && !slices.ContainsFunc(columns, func(c rowstore.Column) bool { return now(c) != local }) {
			comparison.replaceClock(local)
			condition = all.String()
		}
	}
	return condition
}

// unconverted returns a column with local times that a condition compares with the session's time, or nil.
func (t Table) unconverted(condition string, now func(rowstore.Column) string) *rowstore.Column {
	all, _ := tokenize(condition, t.Dialect) // the mapping's check reports invalid SQL
	for _, comparison := range all.comparisons() {
		for _, c := range t.comparedWithClock(comparison) {
			if now(c) != "" {
				return &c
			}
		}
	}
	return nil
}

// sessionClocks are the functions whose result depends on the session's zone.
var sessionClocks = []string{"now", "current_timestamp", "localtimestamp", "sysdate", "clock_timestamp", "statement_timestamp", "transaction_timestamp",
	"current_date", "curdate"}

// comparedWithClock returns the time columns of a comparison that reads the session's time and names no zone.
func (t Table) comparedWithClock(comparison tokens) []rowstore.Column {
	if !comparison.has(sessionClocks...) || comparison.has("zone", "timezone", "convert_tz") {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.Columns), func(c rowstore.Column) bool { return !c.Is("time") || !comparison.hasName(c.Name) })
}

// replaceClock overwrites each of sessionClocks in place, and leaves empty tokens for its arguments.
func (ts tokens) replaceClock(now string) {
	for i, t := range ts {
		switch {
		case t.is("current_date", "curdate"):
			ts[i].source = "date(" + now + ")"
		case t.is(sessionClocks...):
			ts[i].source = now
		default:
			continue
		}
		if end := ts.closing(i + 1); end >= 0 {
			clear(ts[i+1 : end+1])
		}
	}
}
