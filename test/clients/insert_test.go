package clients

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

var documents = []string{
	`{"path":"C:\\temp"}`,
	`{"z": "say \"hi\"\n", "z": 1.10,` + "\n\t" + `"a": "\u0000 \u00e9 é 日本 🚀 \\x41 \\101 it's $1 ? %s"} `,
}

func TestPrintedInsertDeliversPayloadUnchanged(t *testing.T) {
	for name, c := range map[string]struct {
		create  func(testing.TB) string
		options migrate.Options
	}{
		"Postgres":     {testdb.Postgres, migrate.Options{Dialect: outrider.Postgres}},
		"PostgresJSON": {testdb.Postgres, migrate.Options{Dialect: outrider.Postgres, Payload: outrider.PayloadJSON}},
		"MySQL":        {testdb.MySQL, migrate.Options{Dialect: outrider.MySQL}},
		"MariaDB":      {testdb.MariaDB, migrate.Options{Dialect: outrider.MySQL}},
		"SQLite":       {func(t testing.TB) string { return filepath.Join(t.TempDir(), "db") }, migrate.Options{Dialect: outrider.SQLite}},
	} {
		for _, set := range []migrate.Set{migrate.Stream, migrate.Tasks} {
			o := c.options
			o.Set = set
			t.Run(fmt.Sprint(name, "/", set), func(t *testing.T) {
				t.Parallel()
				checkInserts(t, migrated(t, c.create(t), o), o)
			})
		}
	}
}

func checkInserts(t *testing.T, db database, o migrate.Options) {
	t.Helper()
	params := func(payload string) []string { return []string{"order", "42", "Placed", payload, "42"} }
	consume := consumeEvents
	if o.Set == migrate.Tasks {
		params = func(payload string) []string { return []string{"mail", payload, outrider.NewID()} }
		consume = consumeTasks
	}
	next, printed := consume(t, db), printedInserts(t, o)
	for name, execute := range clientsFor(o.Dialect) {
		t.Run(name, func(t *testing.T) {
			for _, document := range documents {
				execute(t, db, printed[0], params(document))
				if got := next(t); got != document {
					t.Errorf("delivered %s, want %s", got, document)
				}
			}
		})
	}
	if text, err := migrate.TextInsert(o); err != nil || text != printed[0] {
		t.Errorf("TextInsert = %q, %v, want %q", text, err, printed[0])
	}

	plain, err := migrate.PlainInsert(o)
	if err != nil {
		t.Fatal(err)
	}
	payload := "\x00\xff\\x41"
	if o.Payload == outrider.PayloadJSON {
		payload = documents[1]
	} else if last := printed[len(printed)-1]; last != plain {
		t.Errorf("the last printed statement is %q, want %q", last, plain)
	}
	var args []any
	for _, p := range params(payload) {
		args = append(args, p)
	}
	args[len(args)-2] = []byte(payload)
	if _, err := db.Exec(plain, args...); err != nil {
		t.Fatal(err)
	}
	if got := next(t); got != payload {
		t.Errorf("PlainInsert delivered %q, want %q", got, payload)
	}
}

// printedInserts returns the statements in the comments of migrate.SQL.
func printedInserts(t *testing.T, o migrate.Options) []string {
	t.Helper()
	script, err := migrate.SQL(o)
	inserts := regexp.MustCompile(`--   insert into[^;]+`).FindAllString(script, -1)
	if len(inserts) == 0 {
		t.Fatalf("no INSERT was printed: %v", err)
	}
	for i := range inserts {
		inserts[i] = strings.ReplaceAll(inserts[i], "--   ", "")
	}
	return inserts
}

type database struct {
	*sql.DB
	dialect outrider.Dialect
	dsn     string
}

func migrated(t *testing.T, dsn string, o migrate.Options) database {
	t.Helper()
	var db *sql.DB
	var err error
	switch o.Dialect {
	case outrider.Postgres:
		db, err = sql.Open("pgx", dsn)
	case outrider.MySQL:
		db, err = mystore.OpenDB(dsn)
	default:
		db, err = sql.Open("sqlite", dsn+"?_pragma=journal_mode(wal)&_pragma=busy_timeout(30000)")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	if _, err := migrate.Up(t.Context(), db, o); err != nil {
		t.Fatal(err)
	}
	return database{db, o.Dialect, dsn}
}

// consumeEvents runs a relay. next returns the payload that it delivers next.
func consumeEvents(t *testing.T, db database) (next func(*testing.T) string) {
	t.Helper()
	var s store.Store
	var err error
	switch db.dialect {
	case outrider.Postgres:
		s, err = pgstore.Open(t.Context(), pgstore.Config{DSN: db.dsn})
	case outrider.MySQL:
		s, err = mystore.Open(t.Context(), mystore.Config{DSN: db.dsn})
	default:
		s, err = sqlitestore.OpenStream(t.Context(), sqlitestore.Config{Path: db.dsn})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	sink := memsink.New(memsink.Config{})
	r, err := relay.New(patient.Relay(relay.Config{Store: s, Gate: relay.NewGate(), Logger: slog.New(slog.DiscardHandler),
		Destinations: []relay.Destination{{Name: "main", Sink: sink}}}))
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- r.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	seen := 0
	return func(t *testing.T) string {
		testkit.Until(t, "an event", func() bool { return len(sink.Messages()) > seen })
		seen++
		return string(sink.Messages()[seen-1].Payload)
	}
}

// consumeTasks opens the task queue. next takes a task and returns its payload.
func consumeTasks(t *testing.T, db database) (next func(*testing.T) string) {
	t.Helper()
	var s interface {
		Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
		Close() error
	}
	var err error
	table := rowstore.OutboxTasks
	table.StuckAfter = time.Hour // the tasks are never finished
	switch db.dialect {
	case outrider.Postgres:
		s, err = pgstore.OpenTable(t.Context(), pgstore.Config{DSN: db.dsn}, table)
	case outrider.MySQL:
		s, err = mystore.OpenTable(t.Context(), mystore.Config{DSN: db.dsn}, table)
	default:
		s, err = sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: db.dsn}, table)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	queue, err := s.Tasks(t.Context(), "workers", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return func(t *testing.T) string {
		tasks, _, err := onetype.Take(t.Context(), queue, onetype.Params{})
		if len(tasks) == 0 {
			t.Fatalf("no task: %v", err)
		}
		return string(tasks[0].Payload)
	}
}
