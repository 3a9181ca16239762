package rowstore_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// claimRated returns the tasks of one claim, or the wait.
func claimRated(t *testing.T, q store.Tasks, p onetype.Params, size int) ([]*store.Task, time.Duration) {
	t.Helper()
	p.Size = size
	tasks, wait, err := onetype.Take(t.Context(), q, p)
	noError(t, err)
	return tasks, wait.For
}

func (db *database) nextStart(t *testing.T, rate string) time.Duration {
	t.Helper()
	micros, err := strconv.ParseInt(db.text(t, `select next_at from outbox_task_rates where name = '`+rate+`'`), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(micros) * time.Microsecond
}

func addOfTypes(t *testing.T, o *outrider.Outbox, db *database, n int, types ...string) {
	t.Helper()
	for _, name := range types {
		add(t, o, db, n, slices.Repeat([]outrider.Task{{Type: name}}, n)...)
	}
}

func TestClaimReservesConsecutiveStarts(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		const every = 100 * time.Millisecond
		addOfTypes(t, o, db, 20, "site")
		tasks, _ := claimRated(t, db.tasks(t, rowstore.OutboxTasks, time.Hour), onetype.Params{Type: "site", Rates: []store.Rate{{Every: every}}}, 20)
		if len(tasks) != 11 {
			t.Errorf("claimed %d tasks, want those of one second", len(tasks))
		}
		for i, x := range tasks {
			if after := x.Start.Sub(tasks[0].Start); after != time.Duration(i)*every {
				t.Errorf("task %d starts %v after the first", i, after)
			}
		}
		db.expectColumn(t, `select count(*) from outbox_tasks where status = 'RUNNING'`, "11")
	})
}

func TestReleasedStartsReturnUnlessALaterOneIsReserved(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		const every = 100 * time.Millisecond
		addOfTypes(t, o, db, 8, "site")
		q, other := db.tasks(t, rowstore.OutboxTasks, time.Hour), db.tasks(t, rowstore.OutboxTasks, time.Hour)
		p := onetype.Params{Type: "site", Rates: []store.Rate{{Name: "worker", Every: every}, {Name: "site", Every: every}}}
		release := func(x *store.Task, returned time.Duration) {
			t.Helper()
			worker, site := db.nextStart(t, "worker"), db.nextStart(t, "site")
			if err := q.End(t.Context(), x, store.Outcome{State: store.Pending, Attempts: x.Attempts - 1, Unstarted: true}); err != nil {
				t.Fatal(err)
			}
			if worker, site = worker-db.nextStart(t, "worker"), site-db.nextStart(t, "site"); worker != returned || site != returned {
				t.Errorf("row %s has returned %v and %v, want %v", x.Row, worker, site, returned)
			}
		}
		tasks, _ := claimRated(t, q, p, 5)
		release(tasks[3], 0)
		release(tasks[2], 0)
		release(tasks[4], 3*every)
		if next, _ := claimRated(t, other, p, 1); len(next) != 1 || next[0].ID != tasks[2].ID || next[0].Attempts != 1 {
			t.Fatalf("a released task has lost its place or an attempt: claimed %+v", next)
		}
		release(tasks[1], 0)
	})
}

func TestRaisedRateAppliesAtOnce(t *testing.T) {
	t.Parallel()
	for name, rates := range map[string]func(store.Rate) []store.Rate{
		"alone":  func(r store.Rate) []store.Rate { return []store.Rate{r} },
		"worker": func(r store.Rate) []store.Rate { return []store.Rate{r, {Name: "site", Every: time.Millisecond}} },
		"type":   func(r store.Rate) []store.Rate { return []store.Rate{{Name: "all", Every: time.Millisecond}, r} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
				addOfTypes(t, o, db, 2, "site")
				q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
				for _, every := range []time.Duration{time.Hour, 100 * time.Millisecond} {
					testkit.Until(t, "a task is claimed", func() bool {
						tasks, wait := claimRated(t, q, onetype.Params{Type: "site", Rates: rates(store.Rate{Name: "changed", Every: every})}, 2)
						if wait > time.Second {
							t.Fatalf("the wait is %v", wait)
						}
						return len(tasks) == 1
					})
				}
			})
		})
	}
}

func TestOtherTypesUseTheStartsBetweenThoseOfASlowType(t *testing.T) {
	testkit.Timed(t, "the reserved starts must not have passed")
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		const every = 100 * time.Millisecond
		addOfTypes(t, o, db, 10, "slow", "fast")
		q, worker := db.tasks(t, rowstore.OutboxTasks, time.Hour), store.Rate{Name: "worker", Every: every}
		fast := onetype.Params{Type: "fast", Rates: []store.Rate{worker}}
		slow, _ := claimRated(t, q, onetype.Params{Type: "slow", Rates: []store.Rate{worker, {Name: "slow", Every: 5 * every}}}, 10)
		reserved := db.nextStart(t, "worker")
		between, _ := claimRated(t, q, fast, 10)
		if len(slow) != 3 || len(between) < 4 || !between[len(between)-1].Start.Before(slow[2].Start) || db.nextStart(t, "worker") != reserved {
			t.Errorf("claimed %d tasks of the slow type, and %d between them", len(slow), len(between))
		}
	})
}

func TestClaimEndsBeforeATaskThatIsNotAdmitted(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		addOfTypes(t, o, db, 5, "site")
		db.exec(t, `update outbox_tasks set attempts = 2 where id = 3`)
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		p := onetype.Params{Type: "site", Admit: func(_ int, x *store.Task) bool { return x.Attempts != 3 }}
		for _, want := range []int{2, 0} {
			if tasks, _ := claimRated(t, q, p, 5); len(tasks) != want {
				t.Errorf("claimed %d tasks, want %d", len(tasks), want)
			}
		}
		db.expectColumn(t, `select attempts from outbox_tasks order by id`, "1 1 2 0 0")
	})
}
