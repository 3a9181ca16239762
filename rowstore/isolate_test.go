package rowstore_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

func maintainOnce(t *testing.T, s store.Store) {
	t.Helper()
	noError(t, s.(store.Maintainer).Maintain(t.Context()))
}

func TestRejectedClaimBlocksOnlyLaterRowsOfItsKey(t *testing.T) {
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id, k, forbid) values (1, 'a', null), (2, 'a', 'PUBLISHING'), (3, 'a', null), (4, 'b', null)`)
		s := db.open(t, guarded(true))
		o := newLeaseOwner(t, s)
		o.Forget(o.claim())
		o.expectDelivery("1 4")
		maintainOnce(t, s)
		expectFailed(t, s, "2:claim_rejected")
		db.expectStatuses(t, "PUBLISHED PENDING PENDING PUBLISHED")
		db.exec(t, `update guarded set forbid = null`)
		maintainOnce(t, s)
		o.expectDelivery("2 3")
		expectFailed(t, s)
	})
}

func TestRejectedCompletionIsNeverResent(t *testing.T) {
	for _, marks := range []bool{false, true} {
		t.Run(fmt.Sprint("marks=", marks), func(t *testing.T) {
			onEach(t, guardedDDL, func(t *testing.T, db *database) {
				db.exec(t, `insert into guarded (id, k, forbid) values (1, 'a', 'PUBLISHED'), (2, 'a', null), (3, null, 'PUBLISHED')`)
				s := db.open(t, guarded(marks))
				o := newLeaseOwner(t, s)
				o.expectDelivery("1 2 3")
				noError(t, o.Leave(t.Context()))
				db.exec(t, `update guarded set claimed_at = 1`)
				db.exec(t, `insert into guarded (id, k) values (4, 'a')`)
				maintainOnce(t, s)
				o = newLeaseOwner(t, s)
				o.expectDelivery("4")
				expectFailed(t, s, "1:completion_rejected", "3:completion_rejected")
				db.exec(t, `update guarded set forbid = null`)
				expectRetried(t, s, "1", 1)
				maintainOnce(t, s)
				o.expectDelivery("")
				db.expectStatuses(t, "PUBLISHED PUBLISHED PUBLISHED PUBLISHED")
				expectFailed(t, s)
			})
		})
	}
}

// Each way in which a claimed row becomes pending again can violate a partial unique index.
func TestRejectedReleaseIsIsolated(t *testing.T) {
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.allowOnePendingPerKey(t)
		for _, way := range []string{"settle", "forget", "release", "crash", "expire"} {
			t.Run(way, func(t *testing.T) {
				db.exec(t, `delete from guarded`)
				db.exec(t, `insert into guarded (id, k) values (1, 'a')`)
				s := db.open(t, guarded(true))
				o := newLeaseOwner(t, s)
				var c *store.Claim
				switch way {
				case "forget":
					o.Forget(o.claim())
				case "expire":
					db.exec(t, `update guarded set status = 'PUBLISHING', claimed_at = 1`)
				default:
					c = o.start()
				}
				db.exec(t, `insert into guarded (id, k) values (2, 'a'), (3, 'b')`)
				switch way {
				case "settle":
					noError(t, o.Commit(t.Context(), o.settlement(c, store.Outcome{State: store.Waiting, Attempts: 1, Class: "refused"})))
				case "release":
					_, err := o.Release(t.Context(), o.lease, 0)
					noError(t, err)
					o = newLeaseOwner(t, s)
				case "crash":
					noError(t, o.Leave(t.Context()))
					o = newLeaseOwner(t, s)
				}
				maintainOnce(t, s)
				o.expectDelivery("3")
				expectFailed(t, s, "1:update_rejected")
				if way == "settle" {
					_, err := s.(store.Operator).Skip(t.Context(), store.Target{Key: "a"})
					noError(t, err)
					o.expectDelivery("2")
				} else {
					db.exec(t, `delete from guarded where id = 2`)
					expectRetried(t, s, "1", 1)
					o.expectDelivery("1")
				}
				maintainOnce(t, s)
				expectFailed(t, s)
			})
		}
	})
}

func TestRejectedByTriggerOrForeignKey(t *testing.T) {
	const child = `create table child (id integer, foreign key (id) references guarded (id)%s)`
	const reference = `insert into child values (2)`
	const signal = `create trigger veto before delete on guarded for each row if old.id = 2 then signal sqlstate '45000'; end if`
	const raise = `create trigger veto before delete on guarded when old.id = 2 begin select raise(%s, 'no'); end`
	for name, c := range map[string]struct {
		open func(testing.TB) *database
		ddl  []string
	}{
		"PostgresDeferred": {onPostgres, []string{fmt.Sprintf(child, " initially deferred"), reference}},
		"PostgresTrigger": {onPostgres, []string{`create function veto() returns trigger language plpgsql as $$ begin raise 'no'; end $$`,
			`create trigger veto before delete on guarded for each row when (old.id = 2) execute function veto()`}},
		"MySQLForeignKey": {onMySQL, []string{fmt.Sprintf(child, ""), reference}},
		"MySQLTrigger":    {onMySQL, []string{signal}},
		"MariaDBTrigger":  {onMariaDB, []string{signal}},
		"SQLiteFail":      {onSQLite, []string{fmt.Sprintf(raise, "fail")}},
		"SQLiteRollback":  {onSQLite, []string{fmt.Sprintf(raise, "rollback")}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := c.open(t)
			for _, query := range append([]string{guardedDDL, `insert into guarded (id) values (1), (2), (3)`}, c.ddl...) {
				db.exec(t, query)
			}
			table := guarded(true)
			table.Delivered, table.EventID = "delete", "k"
			s := db.open(t, table)
			newLeaseOwner(t, s).expectDelivery("1 2 3")
			maintainOnce(t, s)
			expectFailed(t, s, "2:completion_rejected")
			db.expectStatuses(t, "PUBLISHING")
		})
	}
}

func TestRejectedRowDoesNotAbortBulkOperations(t *testing.T) {
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id, status, forbid) values (1, 'FAILED', 'PENDING'), (2, 'FAILED', null), (3, 'FAILED', 'PUBLISHED'), (4, 'FAILED', null)`)
		s := db.open(t, guarded(true)).(store.Operator)
		if n, err := s.Retry(t.Context(), store.Target{Rows: []string{"1", "2"}}); n != 1 || !errors.Is(err, store.ErrRowRejected) {
			t.Errorf("retry changed %d rows: %v", n, err)
		}
		if n, err := s.Skip(t.Context(), store.Target{Rows: []string{"3", "4"}}); n != 1 || !errors.Is(err, store.ErrRowRejected) {
			t.Errorf("skip changed %d rows: %v", n, err)
		}
		db.expectStatuses(t, "FAILED PENDING FAILED PUBLISHED")
	})
}

func TestUnreadableRowIsIsolatedAndLogged(t *testing.T) {
	for _, marks := range []bool{false, true} {
		db := onSQLite(t)
		db.exec(t, guardedDDL)
		db.exec(t, `insert into guarded (id, k, attempts) values (1, 'a', 'many'), (2, 'a', 0), (3, 'b', 0)`)
		var log bytes.Buffer
		s, err := sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: db.dsn, Logger: slog.New(slog.NewTextHandler(&log, nil))}, db.answered(t, guarded(marks)))
		noError(t, err)
		t.Cleanup(func() { _ = s.Close() })
		o := newLeaseOwner(t, s)
		o.expectDelivery("3")
		maintainOnce(t, s)
		expectFailed(t, s, "1:claim_rejected")
		if got := log.String(); strings.Count(got, "row=1 ") != 1 || !strings.Contains(got, "class=claim_rejected") || strings.Contains(got, "many") {
			t.Errorf("the log does not name the row once, with its class and without its values: %s", got)
		}
		expectRetried(t, s, "1", 1)
		o.expectDelivery("1 2")
	}
}

func TestAttemptsAtMaximumDoNotOverflow(t *testing.T) {
	onEach(t, strings.Replace(guardedDDL, "smallint", "bigint", 1), func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id, attempts) values (1, 2147483647), (2, 0)`)
		o := newLeaseOwner(t, db.open(t, guarded(true)))
		c := o.start()
		noError(t, o.Commit(t.Context(), o.settlement(c, store.Outcome{State: store.Failed, Attempts: c.Records[0].Attempts + 1})))
		db.expectStatuses(t, "FAILED PUBLISHED")
	})
}

func TestRejectedTasksAreIsolated(t *testing.T) {
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id, attempts, forbid) values (1, 0, 'PUBLISHING'), (2, 0, 'PUBLISHED'), (3, 0, 'FAILED'), (4, 32767, null)`)
		table := guarded(true)
		table.AttemptsCount = "claims"
		q, s := db.tasks(t, table, 0), db.open(t, table)
		run := func(row string, state store.State, want error) {
			t.Helper()
			x := take(t, q)
			if x == nil || x.Row != row {
				t.Fatalf("took %+v, want row %s", x, row)
			}
			if err := q.End(t.Context(), x, store.Outcome{State: state, Attempts: x.Attempts, Class: "other"}); !errors.Is(err, want) {
				t.Fatalf("ending row %s returned %v, want %v", row, err, want)
			}
		}
		run("2", store.Published, store.ErrRowRejected)
		run("3", store.Failed, store.ErrRowRejected)
		run("4", store.Waiting, nil)
		db.exec(t, `update guarded set claimed_at = 1`)
		run("4", store.Published, nil)
		if x := take(t, db.tasks(t, table, 0)); x != nil {
			t.Fatalf("another worker took isolated row %s", x.Row)
		}
		expectFailed(t, s, "1:claim_rejected", "2:completion_rejected", "3:update_rejected")
		db.exec(t, `update guarded set forbid = null`)
		q = db.tasks(t, table, 0)
		run("1", store.Published, nil)
		expectRetried(t, s, "3", 1)
		run("3", store.Published, nil)
		db.expectStatuses(t, "PUBLISHED PUBLISHED PUBLISHED PUBLISHED")
		expectFailed(t, s)
	})
}

func TestSkipKeepsRowOfTableThatIsOnlyRead(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, guardedDDL)
	db.exec(t, `insert into guarded (id, k) values (1, 'a')`)
	table := guarded(false)
	table.Status, table.Attempts, table.PublishedAt = nil, "", ""
	s := db.open(t, table)
	o := newLeaseOwner(t, s)
	noError(t, o.Commit(t.Context(), o.settlement(o.start(), store.Outcome{State: store.Failed, Attempts: 1})))
	_, err := s.(store.Operator).Skip(t.Context(), store.Target{ID: "1"})
	noError(t, err)
	db.exec(t, `insert into guarded (id, k) values (2, 'a')`)
	maintainOnce(t, s)
	o.expectDelivery("2")
	db.expectStatuses(t, "PENDING PENDING")
}

// Rows beyond their key's share are queued in memory, and the isolated row is not among them.
func TestRestoredRowIsNotOvertaken(t *testing.T) {
	db := onSQLite(t)
	db.exec(t, guardedDDL)
	db.exec(t, `insert into guarded (id, k, forbid) values (1, 'a', null), (2, 'a', null), (3, 'a', 'PUBLISHING'), (4, 'a', null)`)
	s := db.open(t, guarded(true))
	o := newLeaseOwner(t, s)
	o.Forget(o.claim())
	var sent []string
	send := func(kind store.Kind) {
		c, err := o.Claim(t.Context(), store.ClaimParams{Lease: o.lease, Kind: kind, MaxRecords: 100, MaxBytes: 1 << 20, KeyShare: 1})
		noError(t, err)
		if len(c.Records) > 0 {
			sent = append(sent, c.Records[0].Row)
			noError(t, o.Commit(t.Context(), store.CommitParams{Lease: o.lease, Start: []*store.Claim{c}}))
			noError(t, o.Commit(t.Context(), o.settlement(c)))
		}
	}
	send(store.Fresh)
	db.exec(t, `update guarded set forbid = null`)
	expectRetried(t, s, "3", 1)
	for _, kind := range []store.Kind{store.Due, store.Due, store.Fresh, store.Due, store.Due} {
		send(kind)
	}
	if got := strings.Join(sent, " "); got != "1 2 3 4" {
		t.Errorf("sent %s", got)
	}
}

func TestRelayContinuesPastRejectedRows(t *testing.T) {
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id, k, forbid) values
			(1, 'a', 'PUBLISHING'), (2, 'a', null), (3, 'b', 'PUBLISHED'), (4, 'b', null), (5, 'c', 'FAILED'), (6, 'c', null)`)
		table := guarded(true)
		table.Payload = "k"
		sk := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
			if string(m.Payload) == "c" {
				return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid}
			}
			return memsink.Deliver
		}})
		s := db.open(t, table)
		stop := relays(t, s, sk)
		db.until(t, "three rows are isolated", `select count(*) = 3 from outbox_row_exceptions where state = 'FAILED'`)
		db.until(t, "row 4 is published", `select status = 'PUBLISHED' from guarded where id = 4`)
		db.exec(t, `update guarded set forbid = null where id = 1`)
		db.exec(t, `update guarded set forbid = null where id = 3`)
		db.until(t, "keys a and b are published", `select count(*) = 4 from guarded where status = 'PUBLISHED'`)
		stop()
		expectFailed(t, s, "5:update_rejected")
		if got := payloads(sk); got != "b b a a" {
			t.Errorf("sent %s", got)
		}
	})
}

func TestCleanContinuesPastReferencedTask(t *testing.T) {
	db := onPostgres(t)
	db.exec(t, guardedDDL+`; insert into guarded (id, status, done_at) values (1, 'PUBLISHED', 1), (2, 'PUBLISHED', 2);
		create table child (id integer references guarded); insert into child values (1)`)
	q := db.tasks(t, guarded(true), 0)
	if n, err := q.Clean(t.Context(), 0); n != 1 || err != nil {
		t.Errorf("removed %d tasks, want 1: %v", n, err)
	}
	if _, err := q.Clean(t.Context(), 0); !errors.Is(err, store.ErrRowRejected) {
		t.Errorf("the remaining task was not reported: %v", err)
	}
}
