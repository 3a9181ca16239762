package rowstore_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestFurtherColumnsAtTheEndOfATask(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.createJobs(t, "text")
		db.exec(t, `alter table jobs add column finished_at timestamp(6) null`)
		db.exec(t, `alter table jobs add column last_status varchar(20)`)
		// The third has crashed during its last attempt, and the fourth has an attempt left after the first.
		db.exec(t, `insert into jobs (id, own_limit) values (1, 1), (2, 1), (4, 2)`)
		db.exec(t, `insert into jobs (id, own_limit, attempts, status, claimed_by, claimed_at) values (3, 1, 2, 'RUNNING', 'old', '2020-01-01 00:00:00')`)
		table := jobTable(func(m *rowstore.Table) {
			m.MaxAttempts, m.PublishedAt, m.Workers = "own_limit", "finished_at", true
			m.OnDelivery = map[string]string{"claimed_by": "NULL", "claimed_at": "NULL"}
			m.OnFailure = map[string]string{"claimed_by": "NULL", "claimed_at": "NULL", "finished_at": rowstore.SQL("current_timestamp"), "last_status": rowstore.SQL("status")}
		})
		t.Run("work", func(t *testing.T) {
			work(t, task.Config{Tasks: db.tasks(t, table, 0), Concurrency: 4, Do: func(_ context.Context, x *store.Task) error {
				if x.Row == "2" || x.Row == "4" && x.Attempts == 1 {
					return errors.New("no disk")
				}
				return nil
			}})
			db.until(t, "all have ended", `select count(*) = 0 from jobs where status in ('PENDING', 'RUNNING')`)
		})
		db.expectColumn(t, `select id from jobs where claimed_by is null and claimed_at is null and finished_at is not null order by id`, "1 2 3 4")
		db.expectColumn(t, `select id from jobs where status = 'FAILED' and error is not null order by id`, "2 3")
		db.expectColumn(t, `select coalesce(last_status, '-') from jobs order by id`, "- RUNNING RUNNING -")

		s := db.open(t, table)
		if got := showJob(t, s, "2"); got.State != store.Failed || !strings.Contains(got.Message, "no disk") {
			t.Errorf("shown as %+v, want FAILED with its error", got)
		}
		expectRetried(t, s, "2", 1)
		db.expectColumn(t, `select id from jobs where status = 'PENDING' and finished_at is null`, "2")
	})
}

func TestCompleteThatClearsTheClaim(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.createJobs(t, "text")
		db.exec(t, `insert into jobs (id) values (1)`)
		q := db.tasks(t, jobTable(func(m *rowstore.Table) { m.OnDelivery = map[string]string{"claimed_by": "NULL"} }), 0)
		x := take(t, q)
		noError(t, q.Complete(t.Context(), db.DB, x, ""))
		if err := q.End(t.Context(), x, store.Outcome{State: store.Failed}); !errors.Is(err, store.ErrCompleted) {
			t.Errorf("a completed task ends with %v, want ErrCompleted", err)
		}
		db.expectColumn(t, `select status from jobs where claimed_by is null`, "DONE")
	})
}

func TestTimeOfFailureFollowsTheMappingsZone(t *testing.T) {
	t.Parallel()
	onKinds(t, mysqlKinds, func(t *testing.T, db *database) {
		db.createJobs(t, "text")
		db.exec(t, `alter table jobs add column finished_at timestamp(6) null`)
		db.exec(t, `insert into jobs (id) values (1)`)
		q := db.tasks(t, jobTable(func(m *rowstore.Table) {
			m.PublishedAt, m.OnFailure = "finished_at", map[string]string{"finished_at": rowstore.SQL("current_timestamp")}
			m.TimestampZone = &rowstore.TimestampZone{Zone: "Asia/Seoul", Columns: []string{"claimed_at", "finished_at"}}
		}), 0)
		noError(t, q.End(t.Context(), take(t, q), store.Outcome{State: store.Failed, Attempts: 1, Class: "other", Message: "no disk"}))
		db.expectColumn(t, `select round(timestampdiff(minute, now(), finished_at) / 60) from jobs`, "9")
	})
}

func TestOnFailureIsChecked(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.createJobs(t, "text")
		for want, write := range map[string]map[string]string{
			"already writes column error":  {"error": "x"},
			"already writes column status": {"status": "DEAD"},
			"would be overwritten":         {"payload": "x"},
			"on_failure.missing":           {"missing": "x"},
			"on_failure.own_limit":         {"own_limit": "many"},
			"on_failure.priority":          {"priority": rowstore.SQL("no_such_column")},
		} {
			err := rowstore.Check(t.Context(), db.DB, db.dialect, jobTable(func(m *rowstore.Table) { m.OnFailure = write }))
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v: got %v, want %q", write, err, want)
			}
		}
	})
}
