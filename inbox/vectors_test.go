package inbox_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/vectors"
	"github.com/outrider-dev/outrider/migrate"
)

// statementLog records statements, each of which affects one row.
type statementLog []string

func (l *statementLog) ExecContext(_ context.Context, query string, _ ...any) (sql.Result, error) {
	*l = append(*l, query)
	return driver.RowsAffected(1), nil
}

func newInbox(t *testing.T, c inbox.Config) *inbox.Inbox {
	t.Helper()
	in, err := inbox.NewWithConfig(c)
	if err != nil {
		t.Fatal(err)
	}
	return in
}

func TestVectors(t *testing.T) {
	t.Parallel()
	file := vectors.Load[struct {
		Statements []struct {
			Name, Insert, Forget string
			Config               struct{ Dialect, Schema string }
		}
		Cases []struct {
			Name, Refused     string
			Consumer, EventID vectors.Text
		}
	}](t, "..", "inbox.json")
	dialects, failure := map[string]outrider.Dialect{"postgres": outrider.Postgres, "mysql": outrider.MySQL}, errors.New("failure")
	for _, c := range file.Statements {
		var log statementLog
		in := newInbox(t, inbox.Config{Dialect: dialects[c.Config.Dialect], Schema: c.Config.Schema})
		_, err := in.Once(t.Context(), &log, "billing", "1", func() error { return failure })
		if !errors.Is(err, failure) || !slices.Equal(log, statementLog{c.Insert, c.Forget}) {
			t.Errorf("%s: got %q, %v", c.Name, log, err)
		}
	}
	in := newInbox(t, inbox.Config{Dialect: outrider.Postgres})
	for _, c := range file.Cases {
		var log statementLog
		_, err := in.Once(t.Context(), &log, string(c.Consumer), string(c.EventID), func() error { return nil })
		refused, field := c.Refused != "", strings.Replace(c.Refused, "eventId", "event id", 1)
		if refused != (err != nil) || refused != (len(log) == 0) || refused && !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %q, %v", c.Name, log, err)
		}
	}
}

func TestSchema(t *testing.T) {
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := sql.Open("pgx", testdb.Postgres(t))
	must(db, err)
	t.Cleanup(func() { db.Close() })
	in, work := newInbox(t, inbox.Config{Dialect: outrider.Postgres, Schema: "Consumer"}), func() error { return nil }
	if _, err := in.Once(t.Context(), outrider.WithoutTransaction(db), "billing", "1", work); err == nil || !strings.Contains(err.Error(), "outrider migrate up --set inbox --schema Consumer") {
		t.Fatalf("the error does not name the command: %v", err)
	}
	must(migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Inbox}))
	must(db.Exec(`create schema "Consumer"; alter table inbox_events set schema "Consumer"`))
	for _, want := range []bool{false, true} {
		if repeated, err := in.Once(t.Context(), outrider.WithoutTransaction(db), "billing", "1", work); err != nil || repeated != want {
			t.Fatalf("got %v, %v; want %v", repeated, err, want)
		}
	}
	must(db.Exec(`update "Consumer".inbox_events set handled_at = '2001-01-01'`))
	if n, err := in.Clean(t.Context(), db, time.Hour); n != 1 || err != nil {
		t.Errorf("Clean returned %d, %v", n, err)
	}
	for _, schema := range []string{"a\x00", strings.Repeat("s", 64)} {
		if _, err := inbox.NewWithConfig(inbox.Config{Dialect: outrider.Postgres, Schema: schema}); err == nil {
			t.Errorf("the schema %q is accepted", schema)
		}
	}
}
