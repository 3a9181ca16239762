package query

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// findOrphans returns the rows that state.Claims.Orphans describes, sorted.
func findOrphans(ctx context.Context, o *state.Outbox) (orphans []mapping.SortKey, err error) {
	if !o.MarksClaims() {
		return nil, nil
	}
	err = o.DB.Read(ctx, func(t *state.Tx) error {
		keys, err := o.Keys.Select(t, o.ByStatus+` where `+o.Where.NeverExpires()+` limit ?`, countCap)
		if err == nil {
			keys, err = o.Claims.Unowned(t, keys)
		}
		if err == nil { // Read them again: a row that was settled between the two queries also has no owner.
			orphans, err = o.Claims.Orphans(t, keys, ``)
		}
		return err
	})
	slices.Sort(orphans)
	return orphans, err
}

// orphanWarning reports orphaned rows, or is empty.
func orphanWarning(m *mapping.Mapping, orphans []mapping.SortKey) string {
	if len(orphans) == 0 {
		return ""
	}
	cause := "no claimed_at column is mapped"
	if m.ClaimedAt != "" {
		cause = "column " + m.ClaimedAt + " is NULL, invalid or in the future"
	}
	return fmt.Sprintf("table %s, %s: status %s will not expire because %s; unless another process is working on a row, release it with outrider retry ROW",
		m.Name, m.Keys.Describe(orphans), m.Status.Publishing, cause)
}

// isolationWarning reports the isolated rows of a set, or is empty.
func isolationWarning(m *mapping.Mapping, live *state.StateSet) string {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(live.Rows)), func(key mapping.SortKey) bool { return !live.Rows[key].Isolated() })
	if len(keys) == 0 {
		return ""
	}
	return fmt.Sprintf("table %s, %s: isolated as FAILED after a read or write error; correct the cause, then retry or skip; first error: %s",
		m.Name, m.Keys.Describe(keys), live.Rows[keys[0]].Message)
}
