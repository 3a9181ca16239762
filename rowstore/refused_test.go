package rowstore_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// breakTrigger makes the updates that meet a condition fail, with a code that does not blame the row.
func (db *database) breakTrigger(t *testing.T, table, when string) (repair func()) {
	t.Helper()
	if db.dialect == outrider.MySQL {
		db.exec(t, `create table audit (id int, required int not null)`)
	}
	db.exec(t, fmt.Sprintf(db.byDialect(
		`create function audit() returns trigger language plpgsql as $$ begin raise insufficient_privilege; end $$;
			create trigger audit after update on %s for each row when (%s) execute function audit()`,
		`create trigger audit after update on %s for each row if %s then insert into audit (id) values (1); end if`,
		`create trigger audit after update on %s when %s begin select json_extract('{}', new.status); end`), table, when))
	return func() { db.exec(t, `drop trigger audit`+db.byDialect(` on `+table, ``, ``)) }
}

func TestRefusedOutcomesAreRecordedAfterTheRepair(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		cases := []struct {
			outcome store.Outcome
			want    string
		}{
			{store.Outcome{State: store.Published, Attempts: 1}, "DONE 1 "},
			{store.Outcome{State: store.Failed, Attempts: 1, Class: "invalid", Message: "a: b"}, "FAILED 1 invalid: a: b"},
			{store.Outcome{State: store.Waiting, Attempts: 1, Class: "other", Message: "c", Due: time.Hour}, "PENDING 1 other: c"},
			{store.Outcome{State: store.Waiting, Due: time.Hour}, "PENDING 0 "},
			{store.Outcome{State: store.Discarded, Attempts: 1}, "DISCARDED 1 "},
			{store.Outcome{State: store.Published, Attempts: 1}, "RUNNING 1 "}, // replaced below
		}
		db.exec(t, `insert into outbox_tasks (task_type) values ('mail')`+strings.Repeat(`, ('mail')`, len(cases)-1))
		repair := db.breakTrigger(t, "outbox_tasks", `old.status = 'RUNNING'`)
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		for _, c := range cases {
			if err := q.End(t.Context(), take(t, q), c.outcome); !errors.Is(err, store.ErrRowRejected) {
				t.Fatalf("%+v: %v", c.outcome, err)
			}
		}
		restart := func(isolated int) {
			t.Helper()
			if x := take(t, db.tasks(t, rowstore.OutboxTasks, 0)); x != nil {
				t.Fatalf("row %s runs again", x.Row)
			}
			db.expectColumn(t, `select count(*) from outbox_task_exceptions`, fmt.Sprint(isolated))
		}
		restart(len(cases))
		repair()
		db.exec(t, `update outbox_tasks set claimed_by = concat(claimed_by, '+') where id = 6`)
		restart(0)
		for i, c := range cases {
			db.expectColumn(t, fmt.Sprint(`select concat(status, ' ', attempts, ' ', coalesce(error, '')) from outbox_tasks where id = `, i+1), c.want)
		}
	})
}

func TestRefusedClaimOfATaskIsIsolated(t *testing.T) {
	t.Parallel()
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id) values (1), (2)`)
		repair := db.breakTrigger(t, "guarded", `new.id = 1`)
		take(t, db.tasks(t, guarded(true), 0))
		db.expectStatuses(t, "PENDING PUBLISHING")
		repair()
		take(t, db.tasks(t, guarded(true), 0))
		db.expectStatuses(t, "PUBLISHING PUBLISHING")
	})
}

func TestRefusedStatementIsolatesNoTask(t *testing.T) {
	t.Parallel()
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id) values (1)`)
		q := db.tasks(t, guarded(true), 0)
		x, done := take(t, q), store.Outcome{State: store.Published, Attempts: 1}
		db.exec(t, `alter table guarded rename column done_at to renamed`)
		if err := q.End(t.Context(), x, done); err == nil || errors.Is(err, store.ErrRowRejected) {
			t.Fatal(err)
		}
		db.exec(t, `alter table guarded rename column renamed to done_at`)
		noError(t, q.End(t.Context(), x, done))
		db.expectStatuses(t, "PUBLISHED")
	})
}

func TestRevokedColumnIsolatesNoTask(t *testing.T) {
	t.Parallel()
	onKinds(t, serverKinds, func(t *testing.T, db *database) {
		db.exec(t, strings.Replace(guardedDDL, "guarded", "kept", 1))
		db.exec(t, `insert into kept (id) values (1)`)
		limited, role := db.asRelay(t)
		table := guarded(true)
		table.Name = "kept"
		q := limited.tasks(t, table, 0)
		x, done := take(t, q), store.Outcome{State: store.Published, Attempts: 1}
		db.exec(t, `revoke update on kept from `+role)
		for _, columns := range []string{"status", "done_at"} {
			if err := q.End(t.Context(), x, done); err == nil || errors.Is(err, store.ErrRowRejected) {
				t.Fatal(err)
			}
			db.exec(t, `grant update (`+columns+`) on kept to `+role)
		}
		noError(t, q.End(t.Context(), x, done))
	})
}

func TestRefusedCommitIsRecordedAfterTheRepair(t *testing.T) {
	t.Parallel()
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id, k) values (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd'), (5, 'e')`)
		repair := db.breakTrigger(t, "guarded", `old.status = 'PUBLISHING' and new.id < 5`)
		s := db.open(t, guarded(true))
		o := newLeaseOwner(t, s)
		noError(t, o.Commit(t.Context(), o.settlement(o.start(), store.Outcome{State: store.Failed, Attempts: 1, Class: "invalid"},
			store.Outcome{State: store.Waiting, Attempts: 1, Class: "other"}, store.Outcome{State: store.Pending})))
		maintainOnce(t, s)
		expectFailed(t, s, "1:update_rejected", "2:update_rejected", "3:update_rejected", "4:completion_rejected")
		repair()
		maintainOnce(t, s)
		db.expectStatuses(t, "FAILED PENDING PENDING PUBLISHED PUBLISHED")
		retry, err := o.Claim(t.Context(), store.ClaimParams{Lease: o.lease, Kind: store.Due, MaxRecords: 100, MaxBytes: 1 << 20})
		noError(t, err)
		if len(retry.Records) != 1 || retry.Records[0].Row != "2" || retry.Records[0].Attempts != 1 {
			t.Errorf("retries %+v", retry.Records)
		}
		db.exec(t, `insert into guarded (id, k) values (6, 'a'), (7, 'b')`)
		o.expectDelivery("3")
	})
}

func TestBrokenTriggerIsolatesFewEvents(t *testing.T) {
	t.Parallel()
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		values := `(0)`
		for id := 1; id < 110; id++ {
			values += fmt.Sprintf(`, (%d)`, id)
		}
		db.exec(t, `insert into guarded (id) values `+values)
		repair := db.breakTrigger(t, "guarded", `new.status = 'PUBLISHED'`)
		s := db.open(t, guarded(false))
		o := newLeaseOwner(t, s)
		noError(t, o.Commit(t.Context(), o.settlement(o.start())))
		rest := o.settlement(o.start())
		if o.Commit(t.Context(), rest) == nil {
			t.Fatal("more than 100 events are isolated")
		}
		repair()
		noError(t, o.Commit(t.Context(), rest))
		maintainOnce(t, s)
		db.expectColumn(t, `select count(*) from guarded where status = 'PUBLISHED'`, "110")
	})
}

func TestSkippedClaimStartsNoTask(t *testing.T) {
	t.Parallel()
	onEach(t, guardedDDL, func(t *testing.T, db *database) {
		db.exec(t, `insert into guarded (id) values (1), (2)`)
		db.exec(t, db.byDialect(`create function veto() returns trigger language plpgsql as $$ begin return null; end $$;
			create trigger veto before update on guarded for each row when (old.id = 1) execute function veto()`,
			`create trigger veto before update on guarded for each row if old.id = 1 then set new.status = old.status, new.claimed_at = null; end if`,
			`create trigger veto before update on guarded when old.id = 1 begin select raise(ignore); end`))
		for range 2 {
			if x := take(t, db.tasks(t, guarded(true), 0)); x != nil && x.Row == "1" {
				t.Fatal("the task starts without a claim")
			}
		}
		db.expectStatuses(t, "PENDING PUBLISHING")
		expectFailed(t, db.open(t, guarded(true)), "1:claim_rejected")
	})
}
