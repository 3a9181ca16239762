package ops_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

var auditor = ops.Actor{Name: "oncall", Origin: "test"}

func (f *fixture) auditLog() *ops.AuditLog {
	f.Helper()
	s, err := ops.NewService(ops.ServiceConfig{Store: f.store, DB: f.db, Dialect: f.dialect})
	f.check(err)
	return s.AuditLog
}

func (f *fixture) verifyAudit(log *ops.AuditLog, head string) ops.AuditVerification {
	f.Helper()
	v, err := log.VerifyAudit(f.Context(), ops.VerifyAuditRequest{Head: head})
	f.check(err)
	return v
}

// appendTwice adds two entries in one transaction.
func (f *fixture) appendTwice(log *ops.AuditLog, commit bool) error {
	tx, err := f.db.BeginTx(f.Context(), nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	by := ops.Actor{Name: strings.Repeat("é", 200), Origin: "\x00\xff "}
	r := ops.AuditRecord{Action: "skip", Reason: "'?{now}\\ \x00\xff 🙂"}
	if err := errors.Join(log.Append(f.Context(), tx, by, r), log.Append(f.Context(), tx, by, r)); err != nil || !commit {
		return err
	}
	return tx.Commit()
}

func TestAuditConcurrentAppends(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql"}, func(f *fixture) {
		const writers, rounds = 4, 6
		log := f.auditLog()
		var wg sync.WaitGroup
		for range writers {
			wg.Go(func() {
				for i := range rounds {
					appendErr := f.appendTwice(log, i%2 == 0)
					if v, err := log.VerifyAudit(f.Context(), ops.VerifyAuditRequest{}); appendErr != nil || !v.Valid {
						f.Errorf("append: %v; verify: %+v, %v", appendErr, v, err)
					}
				}
			})
		}
		wg.Wait()
		equal(f, "entries", f.verifyAudit(log, "").Entries, writers*rounds)
	})
}

func TestAuditDetectsDamage(t *testing.T) {
	damage := map[string]string{
		`delete from outbox_audit where id = 1`:                "entry 1 is missing",
		`delete from outbox_audit where id < 3`:                "entries 1 to 2 are missing",
		`delete from outbox_audit where id = 3`:                "ends at entry 2 instead of 3",
		`delete from outbox_audit`:                             "ends at entry 0 instead of 3",
		`delete from outbox_audit_head`:                        "recorded head is entry 0",
		`update outbox_audit_head set hash = 'x'`:              "entry 3 does not match the recorded head",
		`update outbox_audit set recorded_at = 1 where id = 2`: "entry 2 does not match",
	}
	for _, column := range []string{"table_name", "actor", "origin", "action", "operation", "destination", "details", "hash"} {
		damage[`update outbox_audit set `+column+` = 'x' where id = 2`] = "entry 2 does not match"
	}
	eachDatabase(t, func(f *fixture) {
		log, earlier := f.auditLog(), strings.Repeat("0", 64)
		for statement, want := range damage {
			f.exec(`delete from outbox_audit`)
			f.exec(`delete from outbox_audit_head`)
			f.check(log.Record(f.Context(), auditor, ops.AuditRecord{Action: "retry", Detail: statement}))
			head := f.verifyAudit(log, "").Head
			f.check(f.appendTwice(log, true))
			equal(f, "valid with its own earlier head", f.verifyAudit(log, head).Valid, true)
			equal(f, "valid after a rewrite", f.verifyAudit(log, earlier).Valid, false)
			earlier = head

			f.exec(statement)
			if v := f.verifyAudit(log, ""); v.Valid || !strings.Contains(v.Problems[0], want) {
				f.Errorf("%s: got %+v, want %q", statement, v, want)
			}
		}
	})
}

func TestAuditList(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		log, cleaner := f.auditLog(), f.cleaner(f.store, ops.Config{})
		f.check(log.Record(f.Context(), auditor, ops.AuditRecord{Action: "redrive.start", Operation: "a", Destination: "main"}))
		f.check(cleaner.Pause(f.Context(), "dba", "backup"))
		f.check(cleaner.Resume(f.Context()))
		for request, want := range map[ops.AuditRequest]string{
			{}: "3 2 1 ", {Limit: 2}: "3 2 2", {Limit: 2, Cursor: "2"}: "1 ",
			{Action: "Cleanup"}: "3 2 ", {Action: "cleanup.pause"}: "2 ", {Action: "clean"}: "",
			{Actor: " DBA"}: "2 ", {Operation: "a"}: "1 ", {Destination: "main"}: "1 ", {Table: "outbox_tasks"}: "",
			{Since: "1d"}: "3 2 1 ", {Until: "1d"}: "", {Since: "9000-01-01T00:00:00Z"}: "",
		} {
			page, err := log.ListAudit(f.Context(), request)
			f.check(err)
			got := ""
			for _, e := range page.Entries {
				got += e.ID + " "
			}
			equal(f, fmt.Sprintf("IDs and cursor for %+v", request), got+page.Next, want)
		}
		for _, request := range []ops.AuditRequest{{Limit: -1}, {Limit: 1001}, {Cursor: "x"}, {Since: "soon"}} {
			if _, err := log.ListAudit(f.Context(), request); !errors.Is(err, ops.ErrInvalid) {
				f.Errorf("%+v: %v", request, err)
			}
		}
	})
}

func TestOlderOpsTablesAreRefused(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.check(f.auditLog().Record(f.Context(), auditor, ops.AuditRecord{Action: "retry"}))
		down := func(ctx context.Context, force bool) error {
			_, err := migrate.Down(ctx, f.db, migrate.Options{Dialect: f.dialect, Set: migrate.Ops, To: 1, Force: force})
			return err
		}
		equal(f, "dropping the log is refused", errors.Is(down(f.Context(), false), migrate.ErrPending), true)
		f.check(f.auditLog().Ready(f.Context()))
		f.check(down(f.Context(), true))

		log, cleaner := f.auditLog(), f.cleaner(f.store, ops.Config{})
		if err := log.Ready(f.Context()); !errors.Is(err, migrate.ErrOlder) || errors.Is(err, ops.ErrNoOpsTables) || !strings.Contains(outrider.Hint(err), "--release 0.10.0") {
			f.Fatalf("Ready: %v", err)
		}
		equal(f, "a change without the log is refused", errors.Is(cleaner.Pause(f.Context(), "dba", ""), migrate.ErrOlder), true)
		f.migrate(migrate.Ops)
		f.check(log.Ready(f.Context()))
	})
}
