package outridertest_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/outriderpgx"
	"github.com/outrider-dev/outrider/outridertest"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var configs = map[string]outrider.Config{
	"postgres":      {Dialect: outrider.Postgres},
	"postgres-json": {Dialect: outrider.Postgres, Payload: outrider.PayloadJSON},
	"mysql":         {Dialect: outrider.MySQL},
	"sqlite":        {Dialect: outrider.SQLite},
}

type database struct {
	*sql.DB
	dsn    string
	outbox *outrider.Outbox
	// defaultIsolation is the server default, which mystore.OpenDB changes.
	defaultIsolation *sql.TxOptions
}

func eachDatabase(t *testing.T, sets []migrate.Set, test func(*testing.T, database)) {
	t.Helper()
	for name, c := range configs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := database{outbox: must(outrider.New(c))}
			switch c.Dialect {
			case outrider.Postgres:
				db.dsn = testdb.Postgres(t)
				db.DB = must(sql.Open("pgx", db.dsn))
			case outrider.MySQL:
				db.DB = must(mystore.OpenDB(testdb.MySQL(t)))
				db.defaultIsolation = &sql.TxOptions{Isolation: sql.LevelRepeatableRead}
			default:
				db.DB = must(sql.Open("sqlite", filepath.Join(t.TempDir(), "test.db")+"?_pragma=journal_mode(wal)"))
			}
			t.Cleanup(func() { db.Close() })
			for _, set := range sets {
				must(migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: c.Dialect, Set: set, Payload: c.Payload}))
			}
			test(t, db)
		})
	}
}

const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

var (
	due    = time.Date(2031, 2, 3, 4, 5, 6, 789000, time.UTC)
	events = []outrider.Event{
		{ID: outrider.NewID(), AggregateType: "order", AggregateID: "1", Type: "Placed", ContentType: "application/json", Payload: []byte(`{"note": "a\\b 🎉"}`)},
		{ID: outrider.NewID(), AggregateType: "order", AggregateID: "2", Type: "Paid", ContentType: "text/plain", Key: "k",
			Headers: map[string]string{"tenant": "acme"}, Traceparent: traceparent, AvailableAt: due},
		{ID: outrider.NewID(), AggregateType: "order", AggregateID: "3", Type: "Paid", ContentType: "application/json", Unordered: true, Traceparent: traceparent},
	}
	tasks = []outrider.Task{
		{ID: outrider.NewID(), Type: "Mail", ContentType: "application/json", Payload: []byte(`"x"`), Unique: "u", Once: true, AvailableAt: due},
		{ID: outrider.NewID(), Type: "Print", ContentType: "text/plain", Headers: map[string]string{"a": "b"}, Traceparent: traceparent},
	}
	unrelated = outrider.Event{AggregateType: "other", AggregateID: "1", Type: "Unrelated"}
)

type enqueued interface {
	Events() []outrider.Event
	Tasks() []outrider.Task
	Event(string) outrider.Event
	Task(string) outrider.Task
}

// roundTrip enqueues through tx, and expects from to return the same.
func roundTrip(t *testing.T, outbox *outrider.Outbox, tx outrider.Execer, from enqueued) {
	t.Helper()
	check(t, outbox.Add(t.Context(), tx, events...))
	if added := must(outbox.AddTasks(t.Context(), tx, tasks[0], outrider.Task{Type: "Mail", Unique: "u"}, tasks[1])); added != 2 {
		t.Errorf("added %d tasks, want 2", added)
	}
	if diff := cmp.Diff(events, from.Events()) + cmp.Diff(tasks, from.Tasks()) + cmp.Diff(tasks[1], from.Task("Print")); diff != "" {
		t.Error(diff)
	}
	if got := outridertest.Decode[struct{ Note string }](t, from.Event("Placed").Payload); got.Note != `a\b 🎉` {
		t.Errorf("decoded %q", got.Note)
	}
}

func TestWatchReturnsOnlyWhatItsTransactionEnqueued(t *testing.T) {
	t.Parallel()
	eachDatabase(t, []migrate.Set{migrate.Stream, migrate.Tasks}, func(t *testing.T, db database) {
		addUnrelated := func() {
			check(t, db.outbox.Add(t.Context(), outrider.WithoutTransaction(db), unrelated))
			must(db.outbox.AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Unrelated"}))
		}
		addUnrelated()
		tx := must(db.BeginTx(t.Context(), db.defaultIsolation))
		defer tx.Rollback()
		w := outridertest.Watch(t, db.outbox, tx)
		if db.outbox.Dialect() != outrider.SQLite { // it has one writer
			addUnrelated()
		}
		must(tx.Exec("savepoint nested"))
		roundTrip(t, db.outbox, tx, w)
		must(tx.Exec("release savepoint nested"))
		w.Event("Placed")
		check(t, tx.Rollback())

		if db.outbox.Dialect() == outrider.Postgres {
			conn := must(pgx.Connect(t.Context(), db.dsn))
			defer conn.Close(t.Context())
			tx := must(conn.Begin(t.Context()))
			w := outridertest.WatchPgx(t, db.outbox, tx)
			addUnrelated()
			roundTrip(t, db.outbox, outriderpgx.Tx(tx), w)
		}
	})
}

// failure returns the message with which f fails its test.
func failure(t *testing.T, f func(testing.TB)) string {
	t.Helper()
	fake, done := &fatalRecorder{TB: t}, make(chan struct{})
	go func() {
		defer close(done)
		f(fake)
	}()
	<-done
	return fake.message
}

type fatalRecorder struct {
	testing.TB
	message string
}

func (r *fatalRecorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestMissingTableFailsOnlyWhenItIsRead(t *testing.T) {
	t.Parallel()
	eachDatabase(t, []migrate.Set{migrate.Stream}, func(t *testing.T, db database) {
		tx := must(db.BeginTx(t.Context(), nil))
		defer tx.Rollback()
		w := outridertest.Watch(t, db.outbox, tx)
		check(t, db.outbox.Add(t.Context(), tx, unrelated))
		w.Event("Unrelated")
		if got := failure(t, func(t testing.TB) { outridertest.Watch(t, db.outbox, tx).Tasks() }); !strings.Contains(got, "migrate up --set tasks") {
			t.Errorf("got %q", got)
		}
	})
}

func TestRecorder(t *testing.T) {
	t.Parallel()
	for name, c := range configs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			outbox, r := must(outrider.New(c)), outridertest.NewRecorder(t)
			roundTrip(t, outbox, r, r)
			must(outbox.AddTasks(t.Context(), r, outrider.Task{Type: "Now"}, outrider.Task{Type: "Later", Delay: time.Hour}))
			if got := r.Task("Later"); got.Delay != time.Hour || got.ID == "" || !got.AvailableAt.IsZero() {
				t.Errorf("got %+v", got)
			}
			if _, err := r.ExecContext(t.Context(), "delete from orders"); err == nil {
				t.Error("another statement was accepted")
			}
		})
	}
}

func TestEventRequiresExactlyOne(t *testing.T) {
	t.Parallel()
	for eventType, want := range map[string]string{"Paid": `"Paid", got 2`, "Lost": `got 0; the enqueued types are ["Placed" "Paid" "Paid"]`} {
		got := failure(t, func(tb testing.TB) {
			r := outridertest.NewRecorder(tb)
			check(t, must(outrider.New(configs["sqlite"])).Add(t.Context(), r, events...))
			r.Event(eventType)
		})
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRunTask(t *testing.T) {
	t.Parallel()
	errAPI := errors.New("api")
	for name, c := range map[string]struct {
		do   func(context.Context) error
		want outridertest.Outcome
	}{
		"result":   {func(ctx context.Context) error { return task.Result(ctx, "sent") }, outridertest.Outcome{State: outridertest.Completed, Message: "sent"}},
		"complete": {func(ctx context.Context) error { return task.Complete(ctx, outridertest.NewRecorder(t)) }, outridertest.Outcome{State: outridertest.Completed, CalledComplete: true}},
		"retry":    {func(context.Context) error { return task.RetryAfter(errAPI, time.Hour) }, outridertest.Outcome{State: outridertest.Retried, Message: "api", Delay: time.Hour}},
		"postpone": {func(context.Context) error { return task.Postpone(errAPI, time.Minute) }, outridertest.Outcome{State: outridertest.Deferred, Message: "api", Delay: time.Minute}},
		"reject":   {func(context.Context) error { return task.Reject(errAPI) }, outridertest.Outcome{State: outridertest.Failed, Message: "api"}},
		"panic":    {func(context.Context) error { panic("bug") }, outridertest.Outcome{State: outridertest.Retried, Message: "panic: bug"}},
		"panic before the commit": {func(ctx context.Context) error { panic(task.Complete(ctx, outridertest.NewRecorder(t)) == nil) },
			outridertest.Outcome{State: outridertest.Retried, Message: "panic: true", CalledComplete: true}},
	} {
		got := outridertest.RunTask(t, func(ctx context.Context, claimed *store.Task) error {
			if claimed.ID != tasks[0].ID || string(claimed.Payload) != `"x"` {
				t.Errorf("the handler received %+v", claimed.Record)
			}
			return c.do(ctx)
		}, tasks[0])
		if errors.Is(got.Err, errAPI) != (c.want.Message == "api") {
			t.Errorf("%s: the error is %v", name, got.Err)
		}
		if got.Err = nil; got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestWatcherChecksThatCompleteWasCommitted(t *testing.T) {
	t.Parallel()
	eachDatabase(t, []migrate.Set{migrate.Tasks}, func(t *testing.T, db database) {
		w := outridertest.Watch(t, db.outbox, db)
		must(db.outbox.AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Mail"}))
		run := func(end func(*sql.Tx) error) outridertest.Outcome {
			return w.RunTask(func(ctx context.Context, _ *store.Task) error {
				tx := must(db.BeginTx(ctx, nil))
				defer tx.Rollback()
				if err := task.Complete(ctx, tx); err != nil {
					return err
				}
				return end(tx)
			}, w.Task("Mail"))
		}
		if got := run((*sql.Tx).Rollback); got.State != outridertest.Retried || !strings.Contains(got.Message, "not committed") {
			t.Errorf("without a commit: %+v", got)
		}
		if got := run((*sql.Tx).Commit); got.State != outridertest.Completed || !got.CalledComplete {
			t.Errorf("with a commit: %+v", got)
		}
		if got := run((*sql.Tx).Commit); !errors.Is(got.Err, store.ErrFenced) {
			t.Errorf("as a duplicate: %+v", got)
		}
	})
}

func TestLinksNoOtherModule(t *testing.T) {
	t.Parallel()
	for module := range strings.FieldsSeq(string(must(exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", ".").Output()))) {
		if module != "github.com/outrider-dev/outrider" {
			t.Errorf("the package imports %s", module)
		}
	}
}

func TestRecorderKeepsTheOrderOfUniqueTasks(t *testing.T) {
	t.Parallel()
	r, outbox := outridertest.NewRecorder(t), must(outrider.New(outrider.Config{Dialect: outrider.Postgres}))
	must(outbox.AddTasks(t.Context(), r, outrider.Task{Type: "T", Unique: "b"}, outrider.Task{Type: "T", Unique: "a"}))
	if got := r.Tasks(); got[0].Unique != "b" {
		t.Errorf("recorded %+v", got)
	}
}
