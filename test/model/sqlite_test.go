package model

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/storetest"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

func TestSQLite(t *testing.T) {
	parallelIfLong(t)
	t.Run("Stream", func(t *testing.T) { walk(t, testkit.Form("3", "12"), onSQLite(t)) })
	t.Run("Rows", func(t *testing.T) { walk(t, testkit.Form("3", "12"), onSQLiteTable(t)) })
}

// onSQLite makes subjects of the stream. The clock is the real one, by which events
// are written, and what the model has added to it. Locks of side files tell of a death
// only when a process ends, so here the expiry of leases does.
func onSQLite(t *testing.T) maker {
	t.Helper()
	files := newFiles(t, migrate.Stream, "")
	return func(t testing.TB) *subject {
		f := files.next(t)
		added := &clock{}
		s, err := sqlitestore.OpenStream(context.Background(),
			sqlitestore.Config{Path: f.path, Now: func() time.Time { return time.Now().Add(added.Now().Sub(time.Time{})) }})
		if err != nil {
			t.Fatal(err)
		}
		files.opened(s)
		return f.subject(s, "outbox_events", added.advance)
	}
}

// rowsDDL is a table that somebody else has made, in which our INSERT finds its columns.
const rowsDDL = `
	create table events (
		id integer primary key autoincrement, event_id text, aggregate_type text, aggregate_id text, event_type text, event_key text,
		payload blob, content_type text, headers text, available_at integer,
		created_at integer not null default (cast(unixepoch('subsec') * 1000 as integer) * 1000), state text not null default 'PENDING');
	create index events_state on events (state, available_at)`

var rowsTable = rowstore.Table{
	Name: "events", EventID: "event_id", AggregateType: "aggregate_type", AggregateID: "aggregate_id", Type: "event_type", Key: "event_key",
	Payload: "payload", ContentType: "content_type", Headers: "headers", CreatedAt: "created_at", AvailableAt: "available_at", Unit: "us",
	Status: &rowstore.Status{Column: "state", Publishing: "PUBLISHING", Failed: "FAILED", Discarded: "DISCARDED"},
}

// onSQLiteTable makes subjects of a table that somebody else has made. As on MySQL what
// waits for some time is brought nearer.
func onSQLiteTable(t *testing.T) maker {
	t.Helper()
	files := newFiles(t, migrate.Rows, rowsDDL)
	return func(t testing.TB) *subject {
		f := files.next(t)
		s, err := sqlitestore.OpenTable(context.Background(), sqlitestore.Config{Path: f.path}, rowsTable)
		if err != nil {
			t.Fatal(err)
		}
		files.opened(s)
		sub := f.subject(s, "events", f.advance)
		sub.kill = func(_ testing.TB, s store.Session, _ string) { s.(killer).Kill() }
		return sub
	}
}

// files gives each run a file of its own: what has no key goes by its id, so ids begin
// anew, too.
type files struct {
	dir   string
	empty []byte // a file without events
	n     int
	last  []io.Closer
}

func newFiles(t *testing.T, set migrate.Set, ddl string) *files {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, "empty")
	db := openDB(t, path)
	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.SQLite, Set: set}); err != nil {
		t.Fatal(err)
	}
	if _, err := db.ExecContext(t.Context(), ddl); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	empty, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	f := &files{dir: dir, empty: empty}
	t.Cleanup(f.close)
	return f
}

// opened notes what is to be closed before the next run.
func (f *files) opened(c io.Closer) { f.last = append(f.last, c) }

func (f *files) close() {
	for _, c := range f.last {
		_ = c.Close()
	}
	f.last = nil
}

func (f *files) next(t testing.TB) *liteDB {
	t.Helper()
	f.close()
	_ = os.Remove(filepath.Join(f.dir, fmt.Sprint(f.n)))
	f.n++
	path := filepath.Join(f.dir, fmt.Sprint(f.n))
	if err := os.WriteFile(path, f.empty, 0o600); err != nil {
		t.Fatal(err)
	}
	db := openDB(t, path)
	f.opened(db)
	return &liteDB{db, path}
}

func openDB(t testing.TB, path string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)&_pragma=synchronous(off)&_txlock=immediate")
	if err != nil {
		t.Fatal(err)
	}
	return db
}

// liteDB is a file, as an application has it open.
type liteDB struct {
	*sql.DB
	path string
}

// loser is a session of a store that can lose answers, killer one whose connection can
// be ended.
type (
	loser  interface{ LoseAnswer(lose bool) }
	killer interface{ Kill() }
)

func (db *liteDB) subject(s store.Store, table string, advance func(testing.TB, time.Duration)) *subject {
	var losing loser
	return &subject{Store: s, oneWriter: true, lazy: ttl/3 + time.Minute, advance: advance, loseAny: true,
		lose: func(s store.Session) { losing = s.(loser); losing.LoseAnswer(true) },
		calm: func() {
			if losing != nil {
				losing.LoseAnswer(false)
			}
		},
		begin: func(t testing.TB) storetest.Tx {
			t.Helper()
			tx, err := db.BeginTx(context.Background(), nil)
			if err != nil {
				t.Fatal(err)
			}
			return sqlTx{tx, outrider.Config{Dialect: outrider.SQLite, Table: table}}
		}}
}

func (db *liteDB) advance(t testing.TB, d time.Duration) {
	t.Helper()
	for _, what := range []string{
		`events set available_at = available_at - ? where available_at is not null`,
		`outbox_row_exceptions set due_at = due_at - ? where due_at <> 0`,
		`outbox_row_relays set expires_at = expires_at - ?`,
		`outbox_row_relays set gone_at = max(1, gone_at - ?) where gone_at > 0`,
	} {
		if _, err := db.ExecContext(context.Background(), `update `+what, d.Microseconds()); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
}
