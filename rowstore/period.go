package rowstore

import (
	"context"
	"database/sql"
	"math"

	"github.com/outrider-dev/outrider/internal/streamscan"
)

// narrowToPeriod converts the range of creation times to IDs. Only the tables that
// migrations create are known to have their IDs in the order of time.
func (q *search) narrowToPeriod(ctx context.Context) error {
	if !q.windowed || !q.s.builtin() {
		return nil
	}
	r, err := streamscan.NarrowToPeriod(ctx, q.creationTimes, streamscan.Lookup{From: math.MinInt64, To: math.MaxInt64}, q.Since, q.Until)
	if from, ok := q.from.(int64); q.from == nil || ok && from < r.From {
		q.from = r.From
	}
	if to, ok := q.to.(int64); !ok || to > r.To {
		q.to = r.To
	}
	return err
}

func (q *search) creationTimes(ctx context.Context, l streamscan.Lookup) (rows []streamscan.Candidate, err error) {
	e, id := q.e, q.e.col(q.e.ID)
	err = q.s.rows(ctx, func(r *sql.Rows) error {
		var c streamscan.Candidate
		err := r.Scan(&c.ID, &c.Micros)
		rows = append(rows, c)
		return err
	}, l.Ordered(`select `+id+`, coalesce(`+e.micros(e.columns[e.CreatedAt])+`, 0) from `+e.byID+
		` where `+id+` between ? and ? order by `+id+` {order} limit ?`), l.From, l.To, l.Limit)
	return rows, err
}
