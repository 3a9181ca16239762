package model

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

func TestMySQLStream(t *testing.T) {
	parallelIfLong(t)
	t.Run("MySQL", func(t *testing.T) { walkMySQLStream(t, "12", testdb.MySQL(t)) })
	t.Run("MariaDB", func(t *testing.T) {
		skipInShortForm(t, "TestMySQLStream/MySQL")
		walkMySQLStream(t, "6", testdb.MariaDB(t))
	})
}

// walkMySQLStream also requires that the walks had late commits and a second destination.
func walkMySQLStream(t *testing.T, walks, dsn string) {
	t.Helper()
	s := newMySQLStream(t, dsn)
	walk(t, walks, s.next)
	t.Logf("%d events committed late; %d walks had two destinations", s.late, s.fanOuts)
	if !given && (s.late == 0 || s.fanOuts == 0) {
		t.Error("the walks must include late commits and a second destination")
	}
}

// mysqlStream provides subjects with the stream layout. They share one database, which is emptied
// between walks.
type mysqlStream struct {
	mysqlDB
	dsn   string
	store store.Store // of the current walk

	late, fanOuts int // totals of all walks
}

func newMySQLStream(t *testing.T, dsn string) *mysqlStream {
	t.Helper()
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	for _, set := range []migrate.Set{migrate.Stream, migrate.Positions} {
		if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.MySQL, Set: set}); err != nil {
			t.Fatal(err)
		}
	}
	s := &mysqlStream{dsn: dsn, mysqlDB: mysqlDB{db,
		`select is_used_lock(concat('outrider.', lock_id)) from outbox_stream_relays where relay = ?`}}
	t.Cleanup(s.closeStore)
	return s
}

func (s *mysqlStream) closeStore() {
	if s.store != nil {
		_ = s.store.Close()
	}
}

// next opens a new store for each walk, because the sequencer keeps its state in memory too.
func (s *mysqlStream) next(t testing.TB) *subject {
	t.Helper()
	s.closeStore()
	s.reset(t)
	stream, err := mystore.OpenStream(context.Background(), mystore.Config{DSN: s.dsn, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s.store = stream
	sub := s.subject(stream, s.advance)
	sub.ended = func(trace []string) { s.tally(t, trace) }
	return sub
}

// reset also restarts the row IDs, which determine the lanes of unordered events.
func (s *mysqlStream) reset(t testing.TB) {
	t.Helper()
	for _, table := range []string{"outbox_events", "outbox_stream_leases"} {
		s.exec(t, `truncate `+table)
	}
	for _, table := range []string{"relays", "exceptions", "held_keys", "journal", "late", "gaps", "marks", "strays"} {
		s.exec(t, `delete from outbox_stream_`+table)
	}
	s.exec(t, `delete from outbox_stream`) // the sequencer creates the row again
}

// advance moves all deadlines back, because the store uses the database's clock. It then runs
// maintenance, which may forget gaps while the model has transactions open.
func (s *mysqlStream) advance(t testing.TB, d time.Duration) {
	t.Helper()
	for _, what := range []string{
		`outbox_events set available_at = available_at - ? where available_at is not null`,
		`outbox_stream_exceptions set due_at = due_at - ? where due_at is not null`,
		`outbox_stream_leases set expires_at = expires_at - ? where expires_at is not null`,
		`outbox_stream_relays set expires_at = expires_at - ?`,
	} {
		s.exec(t, `update `+what, d.Microseconds())
	}
	if err := s.store.(store.Maintainer).Maintain(context.Background()); err != nil {
		t.Fatalf("maintain: %v", err)
	}
}

func (s *mysqlStream) tally(t testing.TB, trace []string) {
	t.Helper()
	var late int
	if err := s.QueryRow(`select count(*) from outbox_stream_late`).Scan(&late); err != nil {
		t.Fatal(err)
	}
	s.late += late
	if slices.ContainsFunc(trace, func(line string) bool { return strings.HasSuffix(line, " of side") }) {
		s.fanOuts++
	}
}
