package rowstore

import (
	"context"
	"database/sql"
	"fmt"
	"time"
)

const (
	// adoptedPrefix begins the names of the tables that hold the state of adopted tables.
	adoptedPrefix = "outbox_row_"
	// futureTolerance exceeds ordinary clock skew, but not the smallest difference between zones.
	futureTolerance = 10 * time.Minute
	futureSample    = 50
)

// futureWarning reports creation times in the future, which indicate a wrong zone or unit.
func (s *Store) futureWarning(ctx context.Context) (string, error) {
	e := s.events
	if e.CreatedAt == "" || s.prefix != adoptedPrefix {
		return "", nil
	}
	// New rows have the highest ids. If the ids are random, look among the pending rows instead.
	recent := e.table + ` order by ` + e.col(e.ID) + ` desc`
	if e.id.class != integer {
		recent = e.scan + ` where ` + e.pending
	}
	var newest sql.NullInt64
	var now int64
	err := s.row(ctx, []any{&newest, &now}, `select max(outrider_created), `+e.now+`
		from (select `+e.micros(e.columns[e.CreatedAt])+` as outrider_created from `+recent+` limit ?) recent`, futureSample)
	ahead := time.UnixMicro(newest.Int64).Sub(time.UnixMicro(now))
	if err != nil || ahead < futureTolerance {
		return "", err
	}
	return fmt.Sprintf("table %s: column %s has times up to %v in the future, so events can be delayed and ages are wrong; "+
		"check that zone (%s) and unit match what the application writes, and check its clock", e.Name, e.CreatedAt, ahead.Round(time.Minute), e.Zone), nil
}
