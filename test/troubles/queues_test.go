package troubles

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
)

func TestStatusShowsWhoseTasksWaitAndUntilWhen(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Variants(t, "postgres", "mysql", "mariadb") {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			s := newScene(newDatabase(t, variant{server, "outbox_tasks", 4}))
			for group, n := range map[string]int{"acme": 400, "beta": 60, "gamma": 5} {
				s.exec(`insert into {table} (task_type, group_key) values ` + strings.Repeat(`, ('Export', '`+group+`')`, n)[2:])
			}
			s.serveWithSLA(", types: [Troubled, {name: Export, rate: 60/h, group_rate: 36/h}]", nil)
			// The count divided by either rate gives 7h45m or 11h06m.
			s.awaitOutput(`type Export +46\d +group_rate: 36/h +in about 11h[23]\dm\n`+
				` +group acme +(400|39\d) +group_rate: 36/h +in about 11h[23]\dm\n`+
				` +group beta +(60|5\d) +rate: 60/h +in about 2h0\dm\n`+
				` +group gamma +[345] +rate: 60/h +in about 1?\dm`, "status")
			s.awaitOutput(`(?s)"queued_types".*"group": "beta",.*"end_seconds": 7\d\d\d`, "status", "-o", "json")
			s.awaitOutput(`paused`, "pause", "tasks", "--reason", "test")
			s.awaitOutput(`group acme +\d+ +- +no estimate: the worker is paused`, "status")
		})
	}
}

func TestEstimateUsesWhatHandlersNeed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ table, settings, want string }{
		"duration":      {"jobs", "", `concurrency: 1 +in about (\d\d?m\d\ds|\dh\d\dm)`},
		"reported cost": {"outbox_tasks", ", cost: {rate: 600/m, estimate: 1}", `cost.rate: 600/m +in about (\d\d)m`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(newDatabase(t, variant{"postgres", c.table, 1}))
			s.add(troubled, 3000)
			s.serveWithSLA(c.settings, func(w http.ResponseWriter, _ *http.Request) {
				time.Sleep(100 * time.Millisecond) // the work that is measured
				w.Header().Set("Outrider-Cost", "10")
			})
			s.awaitOutput(`type Troubled +\d+ +`+c.want, "status")
		})
	}
}

// PostgreSQL sorts all pending tasks to find the lowest IDs, so no part of the diagnosis may ask for those.
func TestStatusDoesNotReadALongBacklog(t *testing.T) {
	t.Parallel()
	s := newScene(newDatabase(t, variant{"postgres", "outbox_tasks", 1}))
	tasks, err := pgstore.OpenTable(t.Context(), pgstore.Config{DSN: s.dsn}, rowstore.OutboxTasks)
	s.must(err)
	_, err = tasks.Tasks(t.Context(), "tasks", time.Minute) // as a worker does
	s.must(errors.Join(err, tasks.Close()))
	s.exec(`insert into {table} (task_type, group_key, created_at)
		select 'Export', case when i > 5 then 'large' else 'small' end, now() - interval '1 hour' from generate_series(1, 150000) i`)
	s.exec(`analyze`)
	s.db.SetMaxIdleConns(0)
	rowsRead := func() (n int) {
		testkit.Until(t, "the sessions have reported their reads", func() bool {
			s.must(s.db.QueryRow(`select count(*) from pg_stat_activity where datname = current_database() and backend_type = 'client backend'`).Scan(&n))
			return n == 1
		})
		s.must(s.db.QueryRow(`select (select sum(seq_tup_read) from pg_stat_user_tables) + (select sum(idx_tup_read) from pg_stat_user_indexes)`).Scan(&n))
		return n
	}
	before := rowsRead()
	s.awaitOutput(`group large +~1[45]\d{4} .*\n +group small +5 `, "status")
	if n := rowsRead() - before; n > 130_000 {
		t.Errorf("status has read %d rows", n)
	}
}
