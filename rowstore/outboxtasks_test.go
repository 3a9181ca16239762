package rowstore_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// onTasks runs a test on the outbox's own table of tasks, in each database.
func onTasks(t *testing.T, f func(t *testing.T, db *database, o *outrider.Outbox), required ...string) {
	t.Helper()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		if _, err := migrate.Up(context.Background(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks}); err != nil {
			t.Fatal(err)
		}
		o, err := outrider.New(outrider.Config{Dialect: db.dialect})
		if err != nil {
			t.Fatal(err)
		}
		f(t, db, o)
	}, required...)
}

func add(t testing.TB, o *outrider.Outbox, tx outrider.Execer, want int, tasks ...outrider.Task) {
	t.Helper()
	if n, err := o.AddTasks(context.Background(), outrider.WithoutTransaction(tx), tasks...); err != nil || n != want {
		t.Errorf("%d were added of %+v, want %d: %v", n, tasks, want, err)
	}
}

// What was added comes as it was, by its type and when it is due, and ends as was said.
func TestTasksOfTheOutbox(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		id := outrider.NewID()
		add(t, o, db, 4,
			outrider.Task{ID: id, Type: "mail", Payload: []byte("a\x00\\ü"), ContentType: "text/plain", Headers: map[string]string{"x": "ü"}, Traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"},
			outrider.Task{Type: "site", Payload: []byte("{}")}, outrider.Task{Type: "mail"}, outrider.Task{Type: "mail", Delay: time.Hour})
		db.exec(t, `insert into outbox_tasks (task_type) values ('plain')`)
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		first := take(t, q, "mail")
		if first == nil || first.ID != id || string(first.Payload) != "a\x00\\ü" || first.ContentType != "text/plain" || first.Headers["x"] != "ü" || first.Traceparent == "" || first.Attempts != 1 || first.CreatedAt.IsZero() {
			t.Fatalf("took %+v", first)
		}
		site, second, plain := take(t, q, "site"), take(t, q, "mail"), take(t, q, "plain")
		if site == nil || site.Type != "site" || second == nil || second.ID == "" || second.ID == id || plain == nil || plain.ID == "" || plain.ContentType != "application/json" {
			t.Fatalf("took %+v, %+v and %+v", site, second, plain)
		}
		if x := take(t, q, "mail"); x != nil {
			t.Errorf("took %+v before its time", x.Record)
		}
		end := func(x *store.Task, o store.Outcome) {
			t.Helper()
			if err := q.End(context.Background(), x, o); err != nil {
				t.Error(err)
			}
		}
		end(first, store.Outcome{State: store.Published, Attempts: 1, Message: "sent\x00"})
		end(second, store.Outcome{State: store.Waiting, Attempts: 1, Class: "other", Message: "busy"})
		end(site, store.Outcome{State: store.Pending, Attempts: 0})
		end(plain, store.Outcome{State: store.Waiting, Attempts: 0, Due: 0, Message: "put off"})
		for _, is := range []string{
			`status = 'DONE' and attempts = 1 and error is null and result like 'sent%' and done_at is not null`,
			`status = 'PENDING' and attempts = 1 and error = 'other: busy' and available_at is not null`,
			`status = 'PENDING' and attempts = 0 and task_type = 'site' and available_at is null and claimed_at is null`,
			`status = 'PENDING' and attempts = 0 and task_type = 'plain' and error is null and available_at is not null`,
		} {
			if n := db.text(t, `select count(*) from outbox_tasks where `+is); n != "1" {
				t.Errorf("%s tasks are as one should be: %s", n, is)
			}
		}
		if x := take(t, q, "site"); x == nil || x.Attempts != 1 {
			t.Errorf("what was not begun comes as %+v", x)
		}
		if x := take(t, q, "plain"); x == nil || x.ID != plain.ID {
			t.Errorf("what was put off comes as %+v", x)
		}
		if x := take(t, q, "mail"); x != nil {
			t.Errorf("took %+v, which rests", x.Record)
		}
	})
}

// Of a type and unique key there is one task that is not over, also where many add one at once.
func TestUniqueTasks(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		open, once := outrider.Task{Type: "site", Unique: "a"}, outrider.Task{Type: "site", Unique: "b", Once: true}
		add(t, o, db, 3, open, outrider.Task{Type: "mail", Unique: "a"}, once, open, once)
		q := db.tasks(t, rowstore.OutboxTasks, time.Millisecond)
		for _, state := range []store.State{store.Waiting, store.Failed, store.Published} {
			both := []*store.Task{take(t, q, "site"), take(t, q, "site")}
			add(t, o, db, 0, open, once)
			for _, x := range both {
				if x == nil {
					t.Fatal("no task")
				}
				if err := q.End(context.Background(), x, store.Outcome{State: state, Class: "other", Message: "x"}); err != nil {
					t.Fatal(err)
				}
			}
			if state == store.Failed {
				add(t, o, db, 1, open, once)
				db.exec(t, `update outbox_tasks set status = 'PENDING', available_at = null where status = 'FAILED' and unique_kept`)
			}
			time.Sleep(10 * time.Millisecond)
		}
		add(t, o, db, 1, open, once)

		// Texts that differ are different keys, whatever a database compares.
		add(t, o, db, 4, outrider.Task{Type: "site", Unique: "x"}, outrider.Task{Type: "site", Unique: "x "}, outrider.Task{Type: "site", Unique: "X"}, outrider.Task{Type: "site", Unique: "😀"})

		var mu sync.Mutex
		added, failed := 0, 0
		var writers sync.WaitGroup
		for i := range 20 {
			writers.Go(func() {
				write := func(tx *sql.Tx) error {
					n, err := o.AddTasks(context.Background(), tx, outrider.Task{Type: "site", Unique: "many"})
					if err != nil {
						return err
					}
					if i%4 == 0 {
						return errRollBack
					}
					mu.Lock()
					defer mu.Unlock()
					added += n
					return nil
				}
				err := inTx(db.DB, write)
				for mysqlDeadlock(err) { // the only survivor can be a writer that rolls back
					err = inTx(db.DB, write)
				}
				mu.Lock()
				defer mu.Unlock()
				if err != nil && !errors.Is(err, errRollBack) {
					failed++
				}
			})
		}
		writers.Wait()
		if added != 1 || failed > 0 {
			t.Errorf("%d of 20 transactions have added it, %d failed", added, failed)
		}
	}, "Postgres", "MySQL")
}

var errRollBack = errors.New("to be rolled back")

func inTx(db *sql.DB, f func(*sql.Tx) error) error {
	tx, err := db.BeginTx(context.Background(), nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := f(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// A task is completed with what came of it, or not at all, and by its worker alone.
func TestCompleteInATransaction(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		add(t, o, db, 2, outrider.Task{Type: "site"}, outrider.Task{Type: "site"})
		db.exec(t, `create table results (text varchar(100))`)
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		x, lost := take(t, q, "site"), take(t, q, "site")
		complete := func(x *store.Task, roll error) error {
			return inTx(db.DB, func(tx *sql.Tx) error {
				if _, err := tx.ExecContext(context.Background(), `insert into results values ('`+x.Row+`')`); err != nil {
					return err
				}
				if err := q.Complete(context.Background(), tx, x, "ok"); err != nil {
					return err
				}
				if db.dialect != outrider.SQLite { // which has one writer at a time
					if until, err := q.Renew(context.Background(), x); err != nil || !until.After(x.Until) {
						t.Errorf("renewed beside Complete until %v: %v", until, err)
					}
				}
				return roll
			})
		}
		if err := complete(x, errRollBack); !errors.Is(err, errRollBack) {
			t.Fatal(err)
		}
		db.until(t, "nothing is written of what was rolled back", `select count(*) = 0 from results`)
		if err := complete(x, nil); err != nil {
			t.Fatal(err)
		}
		db.until(t, "both are written", `select count(*) = 1 from outbox_tasks, results where status = 'DONE' and result = 'ok'`)
		if err := complete(x, nil); !errors.Is(err, store.ErrFenced) {
			t.Errorf("completed twice with %v", err)
		}
		if _, err := q.Renew(context.Background(), x); !errors.Is(err, store.ErrCompleted) {
			t.Errorf("what is done is renewed with %v", err)
		}
		if err := q.End(context.Background(), x, store.Outcome{State: store.Waiting}); !errors.Is(err, store.ErrCompleted) {
			t.Errorf("what is done ends with %v", err)
		}
		until, err := q.Renew(context.Background(), lost)
		if err != nil || !until.After(lost.Until) {
			t.Errorf("renewed until %v, before %v: %v", until, lost.Until, err)
		}
		db.exec(t, `update outbox_tasks set claimed_at = null where status = 'RUNNING'`) // for ever ago, where that is a number
		db.exec(t, `update outbox_tasks set claimed_by = 'another' where status = 'RUNNING'`)
		for _, err := range []error{complete(lost, nil), q.End(context.Background(), lost, store.Outcome{State: store.Published})} {
			if !errors.Is(err, store.ErrFenced) {
				t.Fatalf("somebody else's ends with %v", err)
			}
		}
		db.until(t, "what belongs to it is not written either", `select count(*) = 1 from results`)
		if n, err := q.Clean(context.Background(), time.Hour); n != 0 || err != nil {
			t.Errorf("%d are removed before their time: %v", n, err)
		}
		if n, err := q.Clean(context.Background(), 0); n != 1 || err != nil {
			t.Errorf("%d are removed: %v", n, err)
		}
	}, "Postgres")
}

// However many workers take tasks, they begin no closer than the rate says, and miss no turn.
func TestSharedRate(t *testing.T) {
	testkit.Timed(t, "a rate")
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		const n, every = 30, 50 * time.Millisecond
		add(t, o, db, n, slices.Repeat([]outrider.Task{{Type: "site"}}, n)...)
		rates := []store.Rate{{Name: "", Every: every}, {Name: "site", Every: every / 2}}
		var mu sync.Mutex
		var turns []int64
		var workers sync.WaitGroup
		for range 3 {
			q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
			workers.Go(func() {
				for {
					x, later, err := takeOne(context.Background(), q, onetype.Params{Type: "site", Rates: rates})
					if err != nil {
						t.Error(err)
						return
					}
					if x == nil && later == 0 {
						return
					}
					if x == nil {
						time.Sleep(later)
						continue
					}
					mu.Lock()
					turns = append(turns, x.Start.UnixMicro())
					mu.Unlock()
				}
			})
		}
		workers.Wait()
		if slices.Sort(turns); len(turns) != n {
			t.Fatalf("%d tasks were taken, want %d", len(turns), n)
		}
		// By the database's clock the turns are evenly apart; this process's is read a moment later.
		span := time.Duration(turns[n-1]-turns[0]) * time.Microsecond
		if span < (n-3)*every {
			t.Errorf("%d tasks have begun within %v", n, span)
		}
		last := db.text(t, `select next_at from outbox_task_rates where name = ''`)
		if other := db.text(t, `select next_at from outbox_task_rates where name = 'site'`); last <= other {
			t.Errorf("the next turn is at %s, and at %s by a faster rate", last, other)
		}
		if x, _, err := onetype.Take(context.Background(), db.tasks(t, rowstore.OutboxTasks, time.Hour), onetype.Params{Type: "mail", Rates: rates}); x != nil || err != nil {
			t.Errorf("took %v, %v", x, err)
		}
		if is := db.text(t, `select next_at from outbox_task_rates where name = ''`); is != last {
			t.Error("a turn is used where there is no task")
		}
	})
}

// A rate that is slow keeps nobody waiting with a task in hand.
func TestTurnThatIsFarOff(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		add(t, o, db, 2, outrider.Task{Type: "site"}, outrider.Task{Type: "site"})
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		p := onetype.Params{Type: "site", Rates: []store.Rate{{Name: "slow", Every: time.Minute}}}
		if x, _, err := takeOne(context.Background(), q, p); x == nil || err != nil {
			t.Fatalf("took %v, %v", x, err)
		}
		x, later, err := takeOne(context.Background(), q, p)
		if x != nil || err != nil || later < 30*time.Second || later > time.Minute {
			t.Errorf("took %v, or after %v: %v", x, later, err)
		}
		if n := db.text(t, `select count(*) from outbox_tasks where status = 'RUNNING'`); n != fmt.Sprint(1) {
			t.Errorf("%s tasks are in hand", n)
		}
	})
}

// However many tasks are done at once, and however few connections there are, nothing of the
// database waits for them.
func TestTasksHoldNothing(t *testing.T) {
	db := onPostgres(t)
	if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: db.dialect, Set: migrate.Tasks}); err != nil {
		t.Fatal(err)
	}
	o, err := outrider.New(outrider.Config{Dialect: db.dialect})
	if err != nil {
		t.Fatal(err)
	}
	const n = 50
	add(t, o, db, n, slices.Repeat([]outrider.Task{{Type: "slow"}}, n)...)
	s, err := pgstore.OpenTable(t.Context(), pgstore.Config{DSN: db.dsn, MaxConns: 2}, rowstore.OutboxTasks)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	q, err := s.Tasks(t.Context(), "tasks", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	release := make(chan struct{})
	w, err := task.New(task.Config{Tasks: q, Concurrency: n, Types: map[string]task.Type{"slow": {Do: func(context.Context, *store.Task) error { <-release; return nil }}}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	worker.Go(func() { w.Run(ctx) })
	defer worker.Wait()
	defer stop()
	db.until(t, "all are being done", fmt.Sprintf(`select count(*) = %d from outbox_tasks where status = 'RUNNING'`, n))
	db.until(t, "no transaction is open", `select count(*) = 0 from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid() and (xact_start is not null or state like 'idle in%')`)
	if x := take(t, q, "other"); x != nil {
		t.Errorf("took %+v", x)
	}
	close(release)
	db.until(t, "all are done", fmt.Sprintf(`select count(*) = %d from outbox_tasks where status = 'DONE'`, n))
}

// A rate that was corrected counts from then on.
func TestSharedRateIsCorrected(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		add(t, o, db, 2, outrider.Task{Type: "site"}, outrider.Task{Type: "site"})
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		for _, every := range []time.Duration{time.Hour, 100 * time.Millisecond} {
			x, later, err := takeOne(context.Background(), q, onetype.Params{Type: "site", Rates: []store.Rate{{Every: every}}})
			if err != nil || later > 2*time.Second || x == nil && later == 0 {
				t.Errorf("with one each %v: %v, %v, %v", every, x, later, err)
			}
		}
	})
}

// What people decide about one task holds for those that wait, too.
func TestDecisionsAboutTasks(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		add(t, o, db, 3, outrider.Task{Type: "site", Delay: time.Hour}, outrider.Task{Type: "site", Delay: time.Hour, Unique: "a"}, outrider.Task{Type: "site"})
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		resting := take(t, q, "site")
		if err := q.End(context.Background(), resting, store.Outcome{State: store.Waiting, Attempts: 1, Class: "other", Message: "busy"}); err != nil {
			t.Fatal(err)
		}
		s := db.open(t, rowstore.OutboxTasks)
		page, err := s.(store.Inspector).List(context.Background(), store.ListParams{State: store.Waiting})
		if err != nil || len(page.Entries) != 1 || page.Entries[0].Message != "busy" || page.Entries[0].DueIn < time.Minute {
			t.Errorf("those that wait are %+v, %v", page.Entries, err)
		}
		act := s.(store.Operator)
		for _, do := range []struct {
			deed func(context.Context, store.Target) (int, error)
			id   string
		}{{act.Retry, "1"}, {act.Skip, "2"}, {act.Retry, resting.Row}} {
			if n, err := do.deed(context.Background(), store.Target{ID: do.id}); n != 1 || err != nil {
				t.Errorf("%d tasks were meant by %s: %v", n, do.id, err)
			}
		}
		if first, second := take(t, q, "site"), take(t, q, "site"); first == nil || first.Row != "1" || second == nil || second.Row != resting.Row {
			t.Errorf("then come %+v and %+v", first, second)
		}
		add(t, o, db, 1, outrider.Task{Type: "site", Unique: "a"})
	})
}
