package rowstore_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
)

// onEach runs a test on each kind of database, with a table of its own.
func onEach(t *testing.T, ddl string, f func(*testing.T, *database), required ...string) {
	t.Helper()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.exec(t, ddl)
		f(t, db)
	}, required...)
}

// An error is written down as far as its column goes, whatever it says and however long it
// is, and the relay's name as far as there is room: neither stops the row.
func TestLongErrorsAndNames(t *testing.T) {
	table := rowstore.Table{Name: "outbox", AggregateID: "ref", Error: "last_error", Attempts: "tries", ClaimedBy: "locked_by", Status: &rowstore.Status{Publishing: "OUT", Failed: "FAILED"}}
	for _, column := range []string{"varchar(50)", "text"} {
		t.Run(column, func(t *testing.T) {
			ddl := `create table outbox (id integer primary key, ref varchar(20) not null, last_error ` + column + `, tries int not null default 0, locked_by varchar(30),
				status varchar(20) not null default 'PENDING')`
			onEach(t, ddl, func(t *testing.T, db *database) {
				texts := []string{"short", strings.Repeat("x", 1_000), strings.Repeat("é😀", 100_000), strings.Repeat("<p>", 1_000_000), "a\x00b\xff\xfe" + strings.Repeat("\xf0\x9f", 70_000)}
				for i := range texts {
					db.exec(t, fmt.Sprintf(`insert into outbox (id, ref) values (%d, 'k%d')`, i+1, i))
				}
				sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
					return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: errors.New(texts[m.AggregateID[1]-'0'])}
				}})
				relays(t, db.open(t, table), sk, func(c *relay.Config) { c.Name = strings.Repeat("pod-ü", 60) })
				db.until(t, "all have failed", `select count(*) = 5 from outbox where status = 'FAILED' and tries = 1`)
				for i := range texts {
					got := db.text(t, fmt.Sprintf(`select last_error from outbox where id = %d`, i+1))
					if !strings.HasPrefix(got, "invalid: ") || !utf8.ValidString(got) || column != "text" && utf8.RuneCountInString(got) > 50 {
						t.Errorf("error %d was written as %.100q", i, got)
					}
				}
			})
		})
	}
}

// Payloads arrive as they are: none, an empty one and JSON's null are three things.
func TestPayloadsOfNothing(t *testing.T) {
	payloads := []string{`null`, `''`, `'null'`, `'{}'`, `'{"a": null, "b": []}'`, `'7'`, `'"text"'`, `'{"s": "\u0000\ud800", "n": 1e400, "n": 12345678901234567890.10}'`}
	want := []string{"", "", "null", "{}", `{"a": null, "b": []}`, "7", `"text"`, `{"s": "\u0000\ud800", "n": 1e400, "n": 12345678901234567890.10}`}
	onEach(t, `create table outbox (id integer primary key, payload text, status varchar(20) not null default 'PENDING')`, func(t *testing.T, db *database) {
		for i, p := range payloads {
			if db.dialect.String() == "mysql" {
				p = strings.ReplaceAll(p, `\`, `\\`)
			}
			db.exec(t, fmt.Sprintf(`insert into outbox (id, payload) values (%d, %s)`, i+1, p))
		}
		sk := memsink.New(memsink.Config{})
		relays(t, db.open(t, rowstore.Table{Name: "outbox", Payload: "payload", Status: &rowstore.Status{}}), sk)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := sk.Wait(ctx, len(want)); err != nil {
			t.Fatal(err)
		}
		for _, m := range sk.Messages() {
			i := int(m.AggregateID[0] - '1')
			if string(m.Payload) != want[i] || (m.Payload == nil) != (i == 0) {
				t.Errorf("%s came as %q, nil: %v", payloads[i], m.Payload, m.Payload == nil)
			}
		}
	})
}

// A retry that the old publisher has planned is due when it was meant, whatever zone its
// sessions are in; TIMESTAMP knows the moment, DATETIME a clock's face, whose zone is named.
func TestPlannedRetriesInAnyZone(t *testing.T) {
	for _, zone := range []string{"+09:00", "+00:00", "-05:00"} {
		for _, column := range []string{"timestamp", "datetime"} {
			t.Run(column+zone, func(t *testing.T) {
				t.Parallel()
				db := onMySQL(t)
				db.exec(t, `create table outbox (id integer primary key, next_try `+column+`(6) null, status varchar(20) not null default 'PENDING')`)
				c, err := db.Conn(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				for _, q := range []string{`set time_zone = '` + zone + `'`, `insert into outbox (id, next_try) values (1, now(6) - interval 1 minute), (2, now(6) + interval 30 minute), (3, null)`} {
					if _, err := c.ExecContext(t.Context(), q); err != nil {
						t.Fatal(err)
					}
				}
				sk := memsink.New(memsink.Config{})
				relays(t, db.open(t, rowstore.Table{Name: "outbox", Payload: "", NextAttempt: "next_try", Zone: zone, Status: &rowstore.Status{}}), sk)
				db.until(t, "those that are due are sent", `select count(*) = 2 from outbox where status = 'PUBLISHED' and id <> 2`)
				if sk.Len() != 2 {
					t.Errorf("%d were sent", sk.Len())
				}
			})
		}
	}
}

// Whoever knows the table decides about a failed event in it, as with any publisher: set
// back to pending it is sent again, marked as published it is not, and its key goes on.
func TestDecisionsByHand(t *testing.T) {
	onEach(t, `create table outbox (id integer primary key, ref varchar(20), status varchar(20) not null default 'PENDING')`, func(t *testing.T, db *database) {
		db.exec(t, `insert into outbox (id, ref) values (1, 'a'), (2, 'a'), (3, 'b'), (4, 'b'), (5, 'c')`)
		var good atomic.Bool
		sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
			if m.AggregateID != "c" && !good.Load() {
				return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: errors.New("no good")}
			}
			return memsink.Deliver
		}})
		table := rowstore.Table{Name: "outbox", AggregateID: "ref", Status: &rowstore.Status{Failed: "FAILED"}}
		stop := relays(t, db.open(t, table), sk)
		db.until(t, "the first of two keys have failed", `select count(*) = 2 from outbox where status = 'FAILED'`)
		good.Store(true)
		db.exec(t, `update outbox set status = 'PENDING' where id = 1`)
		db.exec(t, `update outbox set status = 'PUBLISHED' where id = 3`)
		db.until(t, "all are done", `select count(*) = 5 from outbox where status = 'PUBLISHED'`)
		stop()
		var got []string
		for _, m := range sk.Messages() {
			got = append(got, m.Row)
		}
		slices.Sort(got)
		if !slices.Equal(got, []string{"1", "2", "4", "5"}) {
			t.Errorf("rows %v were sent", got)
		}
	})
}

// Of a table that was empty when the planner last looked at it, and has grown since, no more is
// read than of any other; nor of one that keeps all that was ever published.
func TestPlansWhileATableGrows(t *testing.T) {
	for _, published := range []int{0, 200_000} {
		db := onNewPostgres(t)
		db.SetMaxOpenConns(1) // the only one that is left when the store is closed
		db.exec(t, eventsDDL)
		db.exec(t, `alter table outbox_events set (autovacuum_enabled = false)`)
		insert := func(n int, status string) {
			db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, event_key, payload, status)
				select 'order', i, 'OrderPlaced', i, '{}', '`+status+`' from generate_series(1, `+fmt.Sprint(n)+`) i`)
		}
		insert(published, "PUBLISHED")
		db.exec(t, `vacuum analyze outbox_events`)
		const n = 5000
		insert(n, "PENDING")
		s, err := db.openTable(eventsIn("UTC"))
		if err != nil {
			t.Fatal(err)
		}
		sk := memsink.New(memsink.Config{})
		stop := relays(t, s, sk, func(c *relay.Config) { c.MaxRecords = 100 })
		if err := sk.Wait(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		stop()
		if err := s.Close(); err != nil { // sessions tell what they read when they end
			t.Fatal(err)
		}
		db.until(t, "they have ended", `select count(*) = 1 from pg_stat_activity where datname = current_database()`)
		read := db.text(t, `select idx_tup_fetch + seq_tup_read from pg_stat_user_tables where relname = 'outbox_events'`)
		if got, err := strconv.Atoi(read); err != nil || got > 800*n { // the watch looks at a thousand each time, the longer it takes the more often
			t.Errorf("behind %d published: %s rows are read for %d events: %v", published, read, n, err)
		}
	}
}
