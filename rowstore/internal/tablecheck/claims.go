package tablecheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// recheckClaims is how often a relay reads the claimed rows that block keys, while there are any.
const recheckClaims = time.Second

// foreignClaims are rows that another publisher has claimed. Rows without an ordering key are omitted.
type foreignClaims struct {
	keys map[mapping.SortKey]string // the ordering key of each row
	read time.Time
}

// findForeignClaims returns the claimed rows that no relay owns. It does not rely on claimed_by or
// claimed_at, which need not be mapped.
func findForeignClaims(ctx context.Context, scans *Scans, f Freshness) (foreignClaims, error) {
	o := scans.o
	if o.Builtin || o.HasWorkers() || !o.MarksClaims() || !hasOrderingKeys(o.Mapping) {
		return foreignClaims{}, nil
	}
	located, err := scans.Locate(ctx, f)
	if err != nil {
		return foreignClaims{}, err
	}
	q, claimed := o.DB.With(ctx), located.Claimed().And(o.Where.Owned+o.Where.Unexpired)
	rows, err := o.Keys.Select(q, claimed.From()+` limit ?`, claimed.With(maxBlockers)...)
	if err == nil {
		rows, err = o.Claims.Unowned(q, rows)
	}
	if err != nil {
		return foreignClaims{}, err
	}
	return readClaims(ctx, o, rows) // a row that a relay settled between the two queries also has no owner
}

func isClaimed(m *mapping.Mapping) string { return m.Where.Claimed + m.Where.Owned + m.Where.Unexpired }

// readClaims returns those of some rows that are claimed.
func readClaims(ctx context.Context, o *state.Outbox, rows []mapping.SortKey) (foreignClaims, error) {
	c := foreignClaims{keys: map[mapping.SortKey]string{}, read: time.Now()}
	for chunk := range slices.Chunk(rows, mapping.MaxBatch) {
		in, args := o.Keys.In(chunk)
		err := o.Records.Each(o.DB.With(ctx), func(r *mapping.Row) {
			if r.Record.Key != "" {
				c.keys[r.Key] = r.Record.Key
			}
		}, `select `+o.Records.Bare+` from `+o.ByID+` where `+o.Narrow(in, isClaimed(o.Mapping)), args...)
		if err != nil {
			return foreignClaims{}, err
		}
	}
	return c, nil
}

func (c foreignClaims) rows() []mapping.SortKey { return slices.Sorted(maps.Keys(c.keys)) }

// alsoIn returns the claims that an earlier search found too.
func (c foreignClaims) alsoIn(earlier foreignClaims) foreignClaims {
	c.keys = maps.Clone(c.keys)
	maps.DeleteFunc(c.keys, func(row mapping.SortKey, _ string) bool { return earlier.keys[row] == "" })
	return c
}

// withClaims returns a copy of u in which claims block their keys, instead of any earlier claims.
func (u *Unmapped) withClaims(claims foreignClaims) *Unmapped {
	next := *u
	next.claims, next.Blockers = claims, maps.Clone(u.retries)
	for row, key := range claims.keys {
		addBlocker(u.m, next.Blockers, key, row)
	}
	return &next
}

// ClaimBlocks reports whether another publisher's claim of a row blocks the row's key.
func (u *Unmapped) ClaimBlocks(row mapping.SortKey) bool { return u.claims.keys[row] != "" }

func (u *Unmapped) claimsWarning() string {
	if len(u.claims.keys) == 0 {
		return ""
	}
	return fmt.Sprintf("table %s: another publisher has claimed %s, which blocks later events of the same key with order: block; if that publisher has stopped, see outrider status",
		u.m.Name, u.m.Keys.Describe(u.claims.rows()))
}
