package rowstore

import (
	"context"
	"database/sql"
	"strconv"

	"github.com/outrider-dev/outrider/internal/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// Limits on the pending rows that are counted without their states.
const (
	countBeforeSampling = 100_000
	countUnsampled      = 1_000_000 // rows that are not in the order of an integer ID cannot be sampled
)

// countBeyondCap returns the number of rows that satisfy a condition, less the first countCap.
func (s *Store) countBeyondCap(ctx context.Context, where string) (store.Count, error) {
	e := s.events
	id, order, limit := `0`, ``, int64(countUnsampled)
	if e.id.class == integer && len(e.order) == 0 {
		id, order, limit = e.col(e.ID), ` order by `+e.inOrder(), countBeforeSampling
	}
	var n int64
	var highest sql.NullString
	err := s.row(ctx, []any{&n, &highest}, `select count(*), max(outrider_id)
		from (select `+id+` as outrider_id from `+e.scan+` where `+where+order+` limit ?) counted`, limit)
	count := store.Count{N: max(0, n-countCap), Estimate: true, Approximate: n < limit}
	last, unsigned := strconv.ParseInt(highest.String, 10, 64)
	if err != nil || n < limit || order == `` || unsigned != nil {
		return count, err
	}
	n, err = streamscan.Estimate(ctx, func(ctx context.Context, from, to int64, limit int) (sample streamscan.Sample, err error) {
		rows := ` from ` + e.byID + ` where ` + id + ` between ` + e.placeholder(e.id) + ` and ` + e.placeholder(e.id)
		err = s.row(ctx, []any{&sample.Rows, &sample.Matches, &sample.First, &sample.Last, &sample.Highest}, `
			select count(*), count(outrider_match), coalesce(min(outrider_id), 0), coalesce(max(outrider_id), 0), coalesce((select max(`+id+`)`+rows+`), 0)
			from (select `+id+` as outrider_id, case when `+where+` then 1 end as outrider_match`+rows+order+` limit ?) sample`, from, to, from, to, limit)
		return sample, err
	}, last+1)
	return count.Add(store.Count{N: n, Approximate: true}), err
}
