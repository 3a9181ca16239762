package logstore

import (
	"context"
	"database/sql"
	"math"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// maxServerFailures is how many FAILED events of a destination CountFailures reads from a server.
const maxServerFailures = 100_000

// CountFailures implements store.SQLStore. On MySQL, the counts of a destination with more
// than 100,000 FAILED events are lower bounds. All other counts are exact.
func (s *Store) CountFailures(ctx context.Context, destination string, limit int) ([]store.FailureCount, error) {
	groups, capped := streamscan.Failures{}, map[string]bool{}
	err := s.inspect(ctx, "count failures", destination, func(ctx context.Context, v *view) (err error) {
		for _, name := range v.names {
			if capped[name], err = v.groupFailures(ctx, name, groups); err != nil {
				return err
			}
		}
		return nil
	})
	largest := groups.Largest(limit)
	for i := range largest {
		largest[i].Count.Estimate = capped[largest[i].Destination]
	}
	return largest, err
}

// groupFailures adds the FAILED events of a destination to groups, and reports whether it omitted any.
func (v *view) groupFailures(ctx context.Context, destination string, groups streamscan.Failures) (capped bool, err error) {
	remaining := int64(math.MaxInt64 - 1)
	if v.db.dialect.kind == outrider.MySQL {
		remaining = maxServerFailures
	}
	var e streamscan.Failure
	var failed int64
	err = v.db.query(ctx, func(r *sql.Rows) (bool, error) {
		if capped = remaining == 0; capped {
			return false, nil
		}
		remaining--
		err := r.Scan(&e.Type, &e.Class, &e.Message, &e.Row, &failed)
		e.At = time.UnixMicro(failed).UTC()
		groups.Add(destination, &e)
		return true, err
	}, `select event_type, class, message, id, coalesce(last_failed, created_at)
		from `+v.db.dialect.statesByState()+` where destination = ? and state = 'FAILED' limit ?`, destination, remaining+1)
	return capped, err
}
