package query

import (
	"context"
	"database/sql"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

// isForeign reports whether another program has written a value of claimed_by.
func isForeign(claimedBy string) bool {
	return claimedBy != "" && !strings.HasPrefix(claimedBy, state.OwnerPrefix)
}

// LastForeignClaim implements store.RowStore. Nothing records when Outrider began to serve
// a table, so a claim counts only if one of Outrider's own precedes it.
func (in *Inspector) LastForeignClaim(ctx context.Context) (last store.ForeignClaim, err error) {
	o := in.o
	if o.Builtin || o.ClaimedBy == "" {
		return last, nil
	}
	ctx, cancel := in.limit(ctx, false)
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
	located, err := in.survey.Scans.Locate(ctx, tablecheck.Recent)
	if err != nil {
		return last, in.wrap("find the claims of other programs", err)
	}
	for _, sample := range claimSamples(o.Mapping, located) {
		err = o.DB.Rows(ctx, scan, `select `+o.Keys.Columns()+`, `+o.Text(o.ClaimedBy)+`, `+elapsed+` from `+sample.From()+` limit ?`, sample.With(countCap)...)
		if err != nil {
			return store.ForeignClaim{}, in.wrap("find the claims of other programs", err)
		}
	}
	if last.Age >= firstOwn {
		return store.ForeignClaim{}, nil
	}
	return last, nil
}

// claimSamples returns the rows that can show a claim. It omits those in which Outrider leaves or writes
// a claimed_by that is not its own.
func claimSamples(m *mapping.Mapping, located tablecheck.Located) []mapping.Range {
	samples := []mapping.Range{located.Claimed()}
	if _, overwritten := m.Spec.OnFailure[m.ClaimedBy]; m.HasFailedStatus() && !overwritten {
		samples = append(samples, located.Failed())
	}
	if _, overwritten := m.Spec.OnDelivery[m.ClaimedBy]; overwritten {
		return samples
	}
	newest := mapping.Range{Table: m.ByID, Where: mapping.Unless(` and `+m.Where.Open) + ` order by ` + m.Qualified(m.ID) + ` desc`}
	if column := recencyColumn(m); column != m.ID && m.SortsEachStatus(column) {
		newest = mapping.Range{Table: m.ByStatus, Where: m.Where.StatusIs(m.Status.Published) + ` order by ` + m.Qualified(column) + ` desc`}
	}
	return append(samples, newest)
}
