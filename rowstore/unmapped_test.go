package rowstore_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func statusWarnings(t *testing.T, s store.Store) string {
	t.Helper()
	status, err := s.(store.Inspector).Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(status.Warnings, "\n")
}

func TestUnmappedStatusIsReported(t *testing.T) {
	onEach(t, refundsDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into refunds (id, status) values (1, 'SENT'), (2, 'STARTED'), (3, 'STARTED'), (4, null), (5, 'CANCELLED'), (6, 'it''s?'), (7, 'PENDING')`)
		table := refunds()
		table.IgnoreStatus = []string{"CANCELLED"}
		for _, statement := range []string{`select 1`, `create index refunds_status on refunds (status, id)`} {
			db.exec(t, statement)
			got := statusWarnings(t, db.open(t, table))
			for part, want := range map[string]bool{`"STARTED" (2)`: true, `NULL (1)`: true, `"it's?" (1)`: true, "CANCELLED": false, "SENT": false, `"PENDING"`: false} {
				if strings.Contains(got, part) != want {
					t.Errorf("after %s: contains %s = %v: %s", statement, part, !want, got)
				}
			}
		}
	})
}

func TestUnmappedStatusOfOtherTypes(t *testing.T) {
	for _, c := range []struct {
		open                            func(testing.TB) *database
		setup, typ, pending, sent, rows string
		want                            string
	}{
		{onPostgres, `create type st as enum ('z', 'b', 'odd')`, `st`, "z", "b", `(1, 'z'), (2, 'odd')`, `"odd" (1)`},
		{onPostgres, `select 1`, `boolean`, "false", "true", `(1, true), (2, null)`, `NULL (1)`},
		{onPostgres, `select 1`, `smallint`, "NULL", "1", `(1, null), (2, 7)`, `: "7" (1);`},
		{onMySQL, `select 1`, `enum('z', 'b', 'odd')`, "z", "b", `(1, 'z'), (2, 'odd')`, `"odd" (1)`},
		{onMySQL, `select 1`, `bit(1)`, "NULL", "true", `(1, 1), (2, 0)`, `"0" (1)`},
		{onSQLite, `select 1`, `integer`, "0", "1", `(1, 7), (2, 'odd')`, `"7" (1), "odd" (1)`},
	} {
		t.Run(c.typ, func(t *testing.T) {
			db := c.open(t)
			db.exec(t, c.setup)
			db.exec(t, strings.Replace(refundsDDL, `status varchar(20)`, `status `+c.typ, 1))
			table := refunds()
			table.Status.Pending, table.Status.Published, table.Status.Publishing, table.Status.Failed, table.ClaimedAt = c.pending, c.sent, "", "", ""
			for _, statement := range []string{`insert into refunds (id, status) values ` + c.rows, `create index refunds_status on refunds (status)`} {
				db.exec(t, statement)
				if got := statusWarnings(t, db.open(t, table)); !strings.Contains(got, c.want) {
					t.Errorf("after %s: %q, want %s", statement, got, c.want)
				}
			}
		})
	}
}

func TestUnmappedRetryBlocksItsKey(t *testing.T) {
	onEach(t, refundsDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into refunds (id, k, payload, status, attempts, next_at) values (1, 'a', '1', 'PENDING', 0, null), (2, 'a', '2', 'RETRY', 1, 1),
			(3, 'a', '3', 'PENDING', 0, null), (4, 'b', '4', 'CANCELLED', 1, 1), (5, 'b', '5', 'RETRY_EXHAUSTED', 1, 1), (6, 'b', '6', 'PENDING', 0, null)`)
		s, sk := db.open(t, refunds()), memsink.New(memsink.Config{})
		relays(t, s, sk)
		db.until(t, "the unblocked rows are sent", `select count(*) = 2 from refunds where status = 'SENT' and id in (1, 6)`)
		if got := db.text(t, `select status from refunds where id = 3`); got != "PENDING" {
			t.Fatalf("the row after the retry is %s", got)
		}
		if got := statusWarnings(t, s); !strings.Contains(got, "row 2") {
			t.Errorf("the blocking row is not reported: %s", got)
		}
		expectReason(t, s, "3", "held behind 2")
		db.exec(t, `update refunds set status = 'PENDING' where id = 2`)
		db.until(t, "the key resumes", `select status = 'SENT' from refunds where id = 3`)
		if got := payloads(sk); !strings.HasSuffix(got, "2 3") {
			t.Errorf("sent %s", got)
		}
	})
}

// expectReason checks the reason that List and Show give for a row.
func expectReason(t *testing.T, s store.Store, row, want string) {
	t.Helper()
	page, err := s.(store.Inspector).List(t.Context(), store.ListParams{})
	noError(t, err)
	details, err := s.(store.Inspector).Show(t.Context(), row)
	noError(t, err)
	for _, e := range append(page.Entries, details[0].Entries...) {
		if e.Row == row && e.Reason != want {
			t.Errorf("row %s has reason %q, want %q", row, e.Reason, want)
		}
	}
}

func TestUnmappedRetryDoesNotBlockWithOrderSkip(t *testing.T) {
	onEach(t, refundsDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into refunds (id, k, status, available_at) values (2, 'a', 'RETRY', null), (3, 'a', 'PENDING', null), (4, 'a', 'PENDING', 1)`)
		table := refunds()
		table.AvailableAt = "available_at"
		s := db.open(t, table)
		relays(t, s, memsink.New(memsink.Config{}), func(c *relay.Config) { c.Destinations[0].Order = relay.Skip })
		db.until(t, "the later rows are sent", `select count(*) = 2 from refunds where status = 'SENT'`)
		if got := statusWarnings(t, s); !strings.Contains(got, "RETRY") || strings.Contains(got, "row 2") {
			t.Errorf("want the value reported, and no blocking row: %s", got)
		}
	})
}

// cancelOnText is a log writer that cancels a context when a line contains the text.
type cancelOnText struct {
	text   string
	cancel context.CancelFunc
}

func (w cancelOnText) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.text) {
		w.cancel()
	}
	return len(line), nil
}

func TestUnmappedStatusIsLogged(t *testing.T) {
	for name, run := range map[string]func(context.Context, *testing.T, *database, *slog.Logger){
		"relay": func(ctx context.Context, t *testing.T, db *database, log *slog.Logger) {
			t.Helper()
			s, err := sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: db.dsn, Logger: log}, db.answered(t, refunds()))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { s.Close() })
			relays(t, s, memsink.New(memsink.Config{}))
			<-ctx.Done()
		},
		"worker": func(ctx context.Context, t *testing.T, db *database, log *slog.Logger) {
			t.Helper()
			w, err := task.New(task.Config{Tasks: db.tasks(t, refunds(), 0), Logger: log, Do: func(context.Context, *store.Task) error { return nil }})
			if err != nil {
				t.Fatal(err)
			}
			w.Run(ctx)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := onSQLite(t)
			db.exec(t, refundsDDL+`; insert into refunds (id, status) values (1, 'STARTED')`)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			run(ctx, t, db, slog.New(slog.NewTextHandler(cancelOnText{"STARTED", cancel}, nil)))
			if !errors.Is(ctx.Err(), context.Canceled) {
				t.Error("the status value was not logged")
			}
		})
	}
}
