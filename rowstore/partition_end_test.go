package rowstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
)

func TestPartitionsEnd(t *testing.T) {
	onPartitioning(t, func(t *testing.T, db *database) {
		m := newMonthly(t, db, db.byDialect("timestamptz", "datetime", ""), "")
		expectEnd := func(monthsAhead int) {
			t.Helper()
			table, ok := m.SQLStore.(interface {
				PartitionsEnd(context.Context) (time.Time, error)
			})
			if !ok {
				t.Fatal("the store does not report its partitions")
			}
			end, err := table.PartitionsEnd(t.Context())
			noError(t, err)
			want := time.Date(m.now.Year(), m.now.Month()+time.Month(monthsAhead), 1, 0, 0, 0, 0, time.UTC)
			if monthsAhead == 0 {
				want = m.now
			}
			if end.Sub(want).Abs() > 15*time.Hour { // the session can have any time zone
				t.Errorf("the partitions end at %v, want %v", end, want)
			}
		}
		expectEnd(0)
		noError(t, m.trim())
		expectEnd(4)
		if db.dialect == outrider.Postgres { // a gap, in a table that pg_partman manages
			var name string
			noError(t, db.QueryRow(`insert into monthly (created) values (`+m.start(2)+`) returning tableoid::regclass::text`).Scan(&name))
			db.exec(t, `drop table `+name+`; create table part_config as select 'public.monthly' as parent_table`)
			expectEnd(2)
		}
	}, "Postgres", "MySQL")
}
