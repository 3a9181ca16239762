package query

import (
	"context"
	"database/sql"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// isForeign reports whether another program has written a value of claimed_by.
func isForeign(claimedBy string) bool {
	return claimedBy != "" && !strings.HasPrefix(claimedBy, state.OwnerPrefix)
}

// LastForeignClaim implements store.InterferenceChecker. Nothing records when Outrider began to serve
// a table, so a claim counts only if one of Outrider's own precedes it.
func (in *Inspector) LastForeignClaim(ctx context.Context) (last store.ForeignClaim, err error) {
	o := in.o
	if o.Builtin || o.ClaimedBy == "" {
		return last, nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	var owner sql.NullString
	var micros sql.NullInt64
	var firstOwn time.Duration
	key := o.Keys.Scanner()
	dest := key.Dest(&owner, &micros)
	scan := func(r *sql.Rows) error {
		err := r.Scan(dest...)
		switch name, age := strings.TrimSpace(owner.String), mapping.Duration(micros.Int64); {
		case name == "", !micros.Valid, micros.Int64 < -time.Second.Microseconds(): // a time in the future has the wrong zone
		case !isForeign(name):
			firstOwn = max(firstOwn, age)
		case last.Name == "" || age < last.Age:
			last = store.ForeignClaim{Name: name, Row: o.Keys.RowID(key.Key()), Age: age}
		}
		return err
	}
	// A row was not claimed before its creation.
	elapsed := o.Now() + ` - coalesce(` + o.Times.Micros(o.ClaimedAt) + `, ` + o.Times.Micros(o.CreatedAt) + `)`
	for _, from := range claimSamples(o.Mapping) {
		err = o.DB.Rows(ctx, scan, `select `+o.Keys.Columns()+`, `+o.Text(o.ClaimedBy)+`, `+elapsed+` from `+from+` limit ?`, countCap)
		if err != nil {
			return store.ForeignClaim{}, in.wrap("find the claims of other programs", err)
		}
	}
	if last.Age >= firstOwn {
		return store.ForeignClaim{}, nil
	}
	return last, nil
}

// claimSamples returns the parts that follow FROM in the queries for rows that can show a claim. It omits
// those in which Outrider leaves or writes a claimed_by that is not its own.
func claimSamples(m *mapping.Mapping) []string {
	samples := []string{m.ByStatus + ` where ` + m.Where.Claimed}
	if _, overwritten := m.Spec.OnFailure[m.ClaimedBy]; m.HasFailedStatus() && !overwritten {
		samples = append(samples, m.ByStatus+` where `+m.Where.StatusIs(m.Status.Failed))
	}
	if _, overwritten := m.Spec.OnDelivery[m.ClaimedBy]; !overwritten {
		samples = append(samples, m.ByID+` where `+mapping.Unless(` and `+m.Where.Open)+` order by `+m.Qualified(m.ID)+` desc`)
	}
	return samples
}
