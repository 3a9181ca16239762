package pollquery

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/app/adopt"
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

// FindUnconvertedTimes adds a finding for each column with local times that the mapping's where
// compares with the session's time.
func (t Table) FindUnconvertedTimes(r *adopt.Report) {
	for _, c := range t.timesComparedWithClock(r.Table.Where) {
		var fix string
		switch now := r.LocalNow(c); {
		case now != "":
			fix = "convert the current time in where, as in " + now
		case r.MayBeLocal(c):
			fix = "if the application writes its local time to " + c.Name + ", add it to the columns of timestamp_zone, and replace the current time in its comparison with " +
				r.LocalNow(rowstore.Column{Name: r.Table.TimestampZone.Columns[0]}) + "; otherwise, replace it with utc_timestamp(6)"
		default:
			continue
		}
		r.Finding = append(r.Finding, adopt.Finding{Name: "query-zone", Evidence: r.Table.Where, Fix: fix,
			What: "where compares " + c.Name + " with the time of the relay's database session, which can be in another zone than the column"})
	}
}

// timesComparedWithClock returns the columns that a condition compares with the session's time.
func (t Table) timesComparedWithClock(condition string) (columns []rowstore.Column) {
	all, _ := tokenize(condition, t.Dialect) // the mapping's check reports invalid SQL
	for _, comparison := range all.comparisons() {
		for _, c := range t.comparedWithClock(comparison) {
			if !slices.ContainsFunc(columns, func(other rowstore.Column) bool { return other.Name == c.Name }) {
				columns = append(columns, c)
			}
		}
	}
	return columns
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
