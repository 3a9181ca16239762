package rowstore

import (
	"context"

	"github.com/outrider-dev/outrider/store"
)

// excludedAt is the done_at of rows that were never sent, because they existed
// when a destination started at the end of a table without delivery state.
const excludedAt = `0`

// excluded is the condition for those rows.
func (e *events) excluded() string {
	return `exists (select 1 from {done} d where d.source = ` + e.text(e.source) + ` and d.row_id = ` + e.idAsText() +
		` and d.made_at = ` + e.made1(e.table+`.`) + ` and d.done_at = ` + excludedAt + `)`
}

// shownState is the expression for a row's state as operators see it.
func (e *events) shownState() string {
	if e.Delivered != byNote {
		return e.state
	}
	return `case when ` + e.excluded() + ` then 'EXCLUDED' else ` + e.state + ` end`
}

// countExcluded sets Excluded and IncludeSQL.
func (s *Store) countExcluded(ctx context.Context, d *store.DestinationStatus) error {
	if s.events.Delivered != byNote {
		return nil
	}
	const from = `from {done} where done_at = ` + excludedAt + ` and source = `
	var n int64
	err := s.row(ctx, []any{&n}, `select count(*) from (select 1 as one `+from+`? limit ?) x`, s.events.source, countCap+1)
	if n > 0 {
		d.Excluded = store.Count{N: min(n, countCap), Estimate: n > countCap}
		d.IncludeSQL = s.bind(`delete `+from, s.prefix) + s.text(s.events.source)
	}
	return err
}
