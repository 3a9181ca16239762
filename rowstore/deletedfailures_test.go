package rowstore_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func (db *database) createParcels(t *testing.T) {
	t.Helper()
	id := "integer primary key"
	if db.dialect == outrider.SQLite {
		id += " autoincrement"
	}
	db.exec(t, `create table parcels (id `+id+`, seq bigint not null default 0, customer varchar(20),
		status varchar(20) not null default 'PENDING', sent bigint)`)
}

// onParcels runs f on every database, for each way in which a mapping can record a failure.
func onParcels(t *testing.T, f func(*testing.T, *database, rowstore.Table)) {
	t.Helper()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.createParcels(t)
		for name, table := range map[string]rowstore.Table{
			"ordered":          {Status: &rowstore.Status{Failed: "FAILED"}, PublishedAt: "sent"},
			"unordered":        {Status: &rowstore.Status{Failed: "FAILED"}, PublishedAt: "sent", Unordered: true},
			"no failed status": {PublishedAt: "sent"},
			"note":             {Delivered: "note"},
			"delete":           {Status: &rowstore.Status{Failed: "FAILED"}, Delivered: "delete"},
		} {
			t.Run(name, func(t *testing.T) {
				for _, emptied := range []string{"parcels", "outbox_row_leases", "outbox_row_relays", "outbox_row_exceptions", "outbox_row_done", "outbox_row_deliveries"} {
					db.exec(t, `delete from `+emptied)
				}
				table.Name, table.Order, table.AggregateID = "parcels", []string{"seq"}, "customer"
				f(t, db, table)
			})
		}
	}, "Postgres", "MySQL", "SQLite")
}

// failParcels inserts the rows with the IDs from 1 to n, each with its own key, and marks them as FAILED.
func (db *database) failParcels(t *testing.T, s store.Store, n int) *leaseOwner {
	t.Helper()
	for id := 1; id <= n; id++ {
		db.exec(t, fmt.Sprintf(`insert into parcels (id, customer) values (%d, 'customer-%[1]d')`, id))
	}
	o := newLeaseOwner(t, s)
	failure := store.Outcome{State: store.Failed, Attempts: 1, Class: "invalid", Message: "unknown customer"}
	noError(t, o.Commit(t.Context(), o.settlement(o.start(), slices.Repeat([]store.Outcome{failure}, n)...)))
	return o
}

// expectDeletions runs maintenance, and matches what Status and Diagnose then report. An empty pattern expects no report.
func expectDeletions(t *testing.T, s store.Store, pattern string) {
	t.Helper()
	maintainOnce(t, s)
	d, err := s.(store.SQLStore).Diagnose(t.Context())
	noError(t, err)
	var message string
	for _, f := range d.Findings {
		if f.Code == "failed-rows-deleted" {
			message += f.Message
		}
	}
	if !regexp.MustCompile(`^` + pattern + `$`).MatchString(message) {
		t.Fatalf("the finding is %q, want %q", message, pattern)
	}
	if warnings := statusWarnings(t, s); !strings.Contains(warnings, message) || message == "" && strings.Contains(warnings, "deleted") {
		t.Fatalf("the warnings are %q, but the finding is %q", warnings, message)
	}
}

func (db *database) ageDeletions(t *testing.T, days int) {
	t.Helper()
	db.exec(t, fmt.Sprintf(`update outbox_row_exceptions set due_at = due_at - %d, last_failed = last_failed - %[1]d where source like 'deletions of %%'`,
		(time.Duration(days)*24*time.Hour).Microseconds()))
}

func TestDeletedFailuresAreCounted(t *testing.T) {
	t.Parallel()
	const when = `\d{4}-\d\d-\d\d \d\d:\d\d UTC`
	onParcels(t, func(t *testing.T, db *database, table rowstore.Table) {
		s := db.open(t, table)
		db.failParcels(t, s, 6)
		db.exec(t, `insert into parcels (id) values (7)`)
		expectDeletions(t, s, "")

		db.exec(t, `delete from parcels where id in (1, 2, 3, 4, 7)`)
		var relays sync.WaitGroup
		for _, relay := range []store.Store{s, db.open(t, table)} {
			relays.Go(func() {
				if err := relay.(store.Maintainer).Maintain(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		relays.Wait()
		s = db.open(t, table)
		expectDeletions(t, s, `.* deleted 4 FAILED rows from table parcels, noticed at `+when)

		db.ageDeletions(t, 6)
		db.exec(t, `delete from parcels where id = 5`)
		expectDeletions(t, s, `.* deleted 5 FAILED rows from table parcels, noticed between `+when+` and `+when)

		db.ageDeletions(t, 8)
		expectDeletions(t, s, "")
		db.exec(t, `delete from parcels`)
		expectDeletions(t, s, `.* deleted 1 FAILED row from table parcels, noticed at `+when)
		db.expectColumn(t, `select concat(source, ':', length(event_key), class, message) from outbox_row_exceptions`, "deletions of parcels:0")
	})
}

func TestResolvedFailuresAreNoDeletions(t *testing.T) {
	t.Parallel()
	onParcels(t, func(t *testing.T, db *database, table rowstore.Table) {
		s := db.open(t, table)
		o := db.failParcels(t, s, 5)
		db.exec(t, `update parcels set status = 'PENDING' where id = 1`)
		for range 2 { // a row that blocks its key is sent only after maintenance
			if c := o.start(); len(c.Records) > 0 {
				noError(t, o.Commit(t.Context(), o.settlement(c)))
			}
			expectDeletions(t, s, "")
		}

		rowOperator{s, t, "main"}.apply(store.Discard, "2")
		_, err := s.(store.SQLStore).Apply(t.Context(), store.ApplyParams{Action: store.Redrive, Destination: "main", Rows: []string{"3"}}, nil)
		noError(t, err)
		c := o.claimOneDue()
		noError(t, o.Commit(t.Context(), store.CommitParams{Lease: o.lease, Start: []*store.Claim{c}}))
		noError(t, o.Commit(t.Context(), o.settlement(c)))
		db.exec(t, `update parcels set seq = 9 where id = 4`)
		db.exec(t, `update parcels set status = 'PUBLISHED', sent = 1 where id = 5`)
		expectDeletions(t, s, "")

		if table.Delivered != "delete" {
			cleanup := &cleaner{SQLStore: s.(store.SQLStore), t: t}
			cleanup.pass(store.SegmentParams{Periods: store.Periods{Published: time.Nanosecond, Discarded: time.Nanosecond}},
				func(segment store.Segment) { noError(t, cleanup.Drop(t.Context(), segment, nil)) })
		}
		db.exec(t, `delete from parcels where id in (2, 3)`)
		expectDeletions(t, s, "")
	})
}

// The stored sort keys have the columns of the earlier order.
func TestAnotherOrderInTheMappingIsNoDeletion(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.createParcels(t)
		orders := [][]string{nil, {"seq"}, {"customer", "seq"}}
		for i, before := range orders {
			for _, after := range slices.Delete(slices.Clone(orders), i, i+1) {
				for _, emptied := range []string{"parcels", "outbox_row_leases", "outbox_row_relays", "outbox_row_exceptions"} {
					db.exec(t, `delete from `+emptied)
				}
				table := rowstore.Table{Name: "parcels", Order: before, AggregateID: "customer", Status: &rowstore.Status{Failed: "FAILED"}}
				o := db.failParcels(t, db.open(t, table), 2)
				db.exec(t, `insert into parcels (id, customer) values (3, 'waiting')`)
				noError(t, o.Commit(t.Context(), o.settlement(o.start(), store.Outcome{State: store.Waiting, Attempts: 1, Due: time.Hour})))
				db.exec(t, `delete from parcels where id = 1`)
				table.Order = after
				s := db.open(t, table)
				expectDeletions(t, s, `.* deleted 1 FAILED row .*`)
				db.exec(t, `delete from outbox_row_leases`)
				newLeaseOwner(t, s).expectDelivery("3")
				db.expectColumn(t, `select status from parcels where id = 2`, "FAILED")
			}
		}
	}, "Postgres", "MySQL", "SQLite")
}

// A row that blocks no key can be delivered, and therefore deleted, before maintenance has seen the change.
func TestDeliveryThatDeletesIsNotCounted(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.createParcels(t)
		s := db.open(t, rowstore.Table{Name: "parcels", Order: []string{"seq"}, Status: &rowstore.Status{Failed: "FAILED"}, Delivered: "delete", Unordered: true})
		o := db.failParcels(t, s, 2)
		db.exec(t, `update parcels set status = 'PENDING', seq = id - 1`)
		o.expectDelivery("1 2")
		expectDeletions(t, s, "")
	})
}

func TestDeletedFailuresAreAWarningOfDoctor(t *testing.T) {
	t.Parallel()
	db := onSQLite(t)
	db.createParcels(t)
	s := db.open(t, rowstore.Table{Name: "parcels", Status: &rowstore.Status{Failed: "FAILED"}})
	db.failParcels(t, s, 1)
	db.exec(t, `delete from parcels`)
	maintainOnce(t, s)
	service, err := ops.NewService(ops.ServiceConfig{Store: s.(store.SQLStore), DB: db.DB, Dialect: db.dialect, Table: "parcels"})
	noError(t, err)
	report, err := service.Diagnose(t.Context(), ops.DoctorRequest{})
	noError(t, err)
	found := slices.DeleteFunc(slices.Clone(report.Findings), func(f ops.Finding) bool { return !strings.Contains(f.Message, "deleted 1 FAILED row") })
	if len(found) != 1 || found[0].Code != "failed-rows-deleted" || found[0].Severity != ops.SeverityWarning {
		t.Errorf("want one warning about the deletion: %+v", report.Findings)
	}
}

// Only an isolated task has a delivery state row, which shows that it existed.
func TestDeletedIsolatedTasksAreCounted(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.pinnedTable(t)
		db.exec(t, `insert into pinned (id, payload) values (2, '2')`)
		db.exec(t, `update pinned set forbid = case id when 1 then 'FAILED' else 'PUBLISHED' end`)
		q := db.tasks(t, table, time.Hour)
		for _, outcome := range []store.State{store.Failed, store.Published} {
			if err := q.End(t.Context(), take(t, q), store.Outcome{State: outcome, Attempts: 1}); err == nil {
				t.Fatalf("the outcome %v was not rejected", outcome)
			}
		}
		db.exec(t, `delete from pinned`)
		take(t, db.tasks(t, table, time.Hour)) // a new worker first rechecks the isolated tasks
		if warnings := statusWarnings(t, db.open(t, table)); !strings.Contains(warnings, "deleted 1 FAILED row ") {
			t.Errorf("want a warning about the task that was not completed: %q", warnings)
		}
	})
}
