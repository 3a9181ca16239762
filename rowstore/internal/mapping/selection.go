package mapping

import (
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
)

// Selection has the SQL for Spec.Where, Spec.ExpiresAt and Spec.MinAge. Each field is the end of a
// condition: it begins with " and ", or is empty if the mapping does not have the setting.
type Selection struct {
	// Matching rows meet Spec.Where.
	Matching string
	// Owned is Matching for rows that are claimed, have failed or have an unmapped status. It is empty
	// if Spec.Where reads a column that a claim writes, because it then describes only pending rows.
	Owned string
	// Unexpired rows have no deadline, or one in the future.
	Unexpired string
	// Aged rows have reached Spec.MinAge, or have no creation time.
	Aged string

	minAge int64 // in microseconds
}

func newSelection(t *Table, times *Times) Selection {
	s := Selection{minAge: storekit.CeilMicros(t.MinAge)}
	if t.ExpiresAt != "" {
		s.Unexpired = ` and (` + t.Quote(t.ExpiresAt) + ` is null or ` + times.Compare(t.ExpiresAt, `>`, 0) + `)`
	}
	if t.MinAge > 0 { // the same comparison as in UntilAged, so that a poll and a claim agree
		s.Aged = ` and coalesce(` + times.Micros(t.CreatedAt) + `, 0) <= ` + t.Now() + ` - ` + strconv.FormatInt(s.minAge, 10)
	}
	if t.Where == "" {
		return s
	}
	where := t.sql.condition
	s.Matching = ` and ` + where.Guarded()
	claimWrites := []string{t.ClaimedBy, t.ClaimedAt, t.Version}
	if t.Status != nil {
		claimWrites = append(claimWrites, t.Status.Column)
	}
	if t.CountsClaims() {
		claimWrites = append(claimWrites, t.Attempts)
	}
	if !slices.ContainsFunc(t.sql.columns[where], func(column string) bool { return slices.Contains(claimWrites, column) }) {
		s.Owned = s.Matching
	}
	return s
}

// Selected is the end of a condition that a row matches and has not expired.
func (s Selection) Selected() string { return s.Matching + s.Unexpired }

// UntilAged returns the time until a row reaches Spec.MinAge, or 0. now is the database's time in microseconds.
func (s Selection) UntilAged(r *Row, now int64) time.Duration {
	if s.minAge == 0 || r.Record.CreatedAt.IsZero() {
		return 0
	}
	return Duration(max(0, r.Record.CreatedAt.UnixMicro()+s.minAge-now))
}

// Unless negates the end of a condition, such as a field of Selection. NULL counts as false.
func Unless(conditions string) string {
	return `case when 1 = 1` + conditions + ` then 0 else 1 end = 1`
}
