package service_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/event"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
)

const adminToken = "0123456789abcdef"

func exampleTable(t *testing.T, driver, dsn, script string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, dsn)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	testdb.Script(t, db, "../examples/adopted/"+script)
	return db
}

func awaitTrue(t *testing.T, db *sql.DB, query string) {
	t.Helper()
	testkit.Until(t, query, func() (holds bool) {
		check(t, db.QueryRow(query).Scan(&holds))
		return holds
	})
}

func TestJobTableWithTheDriversDSNAndADefaultMapping(t *testing.T) {
	t.Parallel()
	dsn, _, _ := strings.Cut(testdb.MySQLDriverDSN(t, testdb.MySQL(t)), "?")
	db := exampleTable(t, "mysql", dsn, "websites/mysql.sql")
	website, classified := outrider.NewID(), make(chan string, 1)
	c := service.Config{
		Database: dsn + "?parseTime=True&loc=Local&charset=latin1", AdminToken: adminToken,
		Table: &rowstore.Table{Name: "website_category_classification_outbox", Order: []string{"created_at"}, AggregateID: "website_id", Type: "=Classify",
			CreatedAt: "created_at", Status: &rowstore.Status{Publishing: "PROCESSING", Published: "COMPLETED", Failed: "FAILED"},
			Attempts: "attempt_count", Error: "last_error_message", ClaimedAt: "attempted_at", Version: "version"},
		Tasks: task.Types(task.Define[struct{}]("Classify").Handle(func(_ context.Context, t *task.Of[struct{}]) error {
			classified <- t.AggregateID
			return nil
		})),
	}
	if _, err := service.New(t.Context(), c); !strings.Contains(fmt.Sprint(err), "needs a time zone") {
		t.Fatalf("without a zone: %v", err)
	}
	c.Table.Zone = "UTC"
	svc := open(t, c)
	run(t, svc)
	check(t, errorOf(db.Exec(`insert into website_category_classification_outbox (id, website_id, status, attempt_count, created_at, version)
		values (random_bytes(16), uuid_to_bin(?), 'PENDING', 0, now(6), 0)`, website)))
	if got := receive(t, classified); got != website {
		t.Errorf("classified %s, want %s", got, website)
	}
	if report := get(svc.Handler(), "/api/v1/doctor", adminToken).Body.String(); !strings.Contains(report, `"findings"`) || strings.Contains(report, "Unknown column") {
		t.Errorf("doctor reports %s", report)
	}
	if c.Table.Status.Column != "" {
		t.Error("the caller's mapping was changed")
	}
}

func TestOrderOutboxWithAPoolsURLAndAFileWithoutAnAddress(t *testing.T) {
	t.Parallel()
	url := testdb.Postgres(t)
	db := exampleTable(t, "pgx", url, "orders/postgres.sql")
	placed := make(chan string, 1)
	svc := open(t, service.Config{
		Database: url + "&pool_max_conns=10&pool_max_conn_lifetime=1h", InboxRetention: time.Hour,
		YAML: []byte(`sources: [{name: adopted, postgres: {max_conns: 4}, table: {name: order_outbox, aggregate_type: aggregate_type,
  aggregate_id: aggregate_id, type: event_type, payload: payload, status: {failed: FAILED}, attempts: retry_count}}]`),
		Destinations: []service.Destination{{Name: "events", Retry: relay.Retry{Base: time.Millisecond, MaxAttempts: 2},
			Func: event.Types(OrderPlaced.Handle(func(_ context.Context, e *event.Of[Order]) error {
				placed <- e.Data.ID
				return nil
			}))}},
	})
	check(t, errorOf(db.Exec(`insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status)
		select gen_random_uuid(), 'order', name, name, '{"id": "42"}', 'PENDING' from unnest(array['OrderPlaced', 'Unhandled']) name`)))
	check(t, errorOf(db.Exec(`insert into inbox_events (consumer, event_id, handled_at) values ('a', 'old', now() - interval '2 h'), ('a', 'new', now())`)))
	run(t, svc)
	if got := receive(t, placed); got != "42" {
		t.Errorf("received the order %q", got)
	}
	awaitTrue(t, db, `select status = 'FAILED' and retry_count = 2 from order_outbox where event_type = 'Unhandled'`)
	awaitTrue(t, db, `select array_agg(event_id)::text = '{new}' from inbox_events`)
}

func TestTypedTaskWithOptionsAndASchedule(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	echo := func(ctx context.Context, t *task.Of[Order]) error { return task.Result(ctx, t.Group+"/"+t.Args.ID) }
	svc := open(t, service.Config{Database: url, Tasks: task.Types(SendReceipt.Handle(echo).With(task.Type{Schedule: task.Schedule{Every: time.Second}}).With(task.Type{MaxAttempts: 3}))})
	tx, err := db.BeginTx(t.Context(), nil)
	check(t, err)
	for _, id := range []string{"first", "duplicate"} {
		check(t, SendReceipt.With(outrider.Task{Unique: "42", Once: true, Group: "acme"}).Add(t.Context(), svc.Outbox(), tx, Order{ID: id}))
	}
	check(t, tx.Commit())
	run(t, svc)
	awaitTrue(t, db, `select count(distinct result) = 2 and min(result) = '/' from outbox_tasks where status = 'DONE'`)
	status, _, err := svc.Outbox().FindTaskByKey(t.Context(), db, SendReceipt.Name(), "42")
	if err != nil || status.Result != "acme/first" {
		t.Errorf("the status is %+v, %v", status, err)
	}
}
