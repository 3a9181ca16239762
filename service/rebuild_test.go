package service_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/sink"
)

// orderViews is an application whose views append each event to the history of its order.
type orderViews struct {
	t       *testing.T
	dialect outrider.Dialect
	url     string
	driver  string
	dsn     string
}

// listener creates a view, and returns the destination that maintains it. Its consumer name is the table's name.
func (v orderViews) listener(name, table string, handled func()) service.Destination {
	db := connect(v.t, v.driver, v.dsn)
	check(v.t, errorOf(db.Exec(`create table `+table+` (id varchar(9) primary key, history text)`)))
	check(v.t, errorOf(db.Exec(`insert into `+table+` values ('0', ''), ('1', ''), ('2', ''), ('3', '')`)))
	in := must(inbox.NewWithConfig(inbox.Config{Dialect: v.dialect}))
	update := sqldb.Rebind(v.dialect, `update `+table+` set history = concat(history, cast(? as char(1))) where id = ?`)
	return service.Destination{Name: name, Func: func(ctx context.Context, m sink.Message) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		_, err = in.Once(ctx, tx, table, m.ID, func() error { return errorOf(tx.ExecContext(ctx, update, m.Type, m.Key)) })
		if err != nil {
			return err
		}
		handled()
		return tx.Commit()
	}}
}

func (v orderViews) start(listeners ...service.Destination) (_ *service.Service, stop func()) {
	svc := open(v.t, service.Config{Database: v.url, InboxRetention: time.Hour, AdminToken: adminToken, Destinations: listeners})
	return svc, run(v.t, svc)
}

func TestViewIsRebuiltWhileEventsArrive(t *testing.T) {
	t.Parallel()
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		url := testdb.Postgres(t)
		testRebuild(t, orderViews{t, outrider.Postgres, url, "pgx", url})
	})
	t.Run("mysql", func(t *testing.T) {
		t.Parallel()
		url := testdb.MySQL(t)
		testRebuild(t, orderViews{t, outrider.MySQL, url, "mysql", testdb.MySQLDriverDSN(t, url)})
	})
}

func testRebuild(t *testing.T, v orderViews) {
	t.Helper()
	const earlier, later = "abcdefghij", "klmnopqrst"
	db, old := connect(t, v.driver, v.dsn), v.listener("order-view", "order_view", func() {})
	svc, stopOld := v.start(old)
	publish := func(eventType rune) {
		for order := range 4 {
			check(t, svc.Outbox().Add(t.Context(), outrider.WithoutTransaction(db),
				outrider.Event{AggregateType: "order", AggregateID: fmt.Sprint(order), Type: string(eventType)}))
		}
	}
	for _, eventType := range earlier {
		publish(eventType)
	}
	awaitTrue(t, db, `select count(*) = 4 from order_view where history = '`+earlier+`'`)
	testReplayReportsTheInbox(t, svc)

	progress := make(chan struct{})
	rebuilt := v.listener("order-view-2", "order_view_2", func() {
		select {
		case progress <- struct{}{}:
		case <-t.Context().Done():
		}
	})
	rebuilt.From = service.Earliest
	v.start(old, rebuilt)
	for _, eventType := range later { // the new view has handled one more of the earlier events each time
		receive(t, progress)
		publish(eventType)
	}
	go func() {
		for {
			select {
			case <-progress:
			case <-t.Context().Done():
				return
			}
		}
	}()
	stopOld()
	for _, table := range []string{"order_view", "order_view_2"} {
		awaitTrue(t, db, `select count(*) = 4 from `+table+` where history = '`+earlier+later+`'`)
	}
}

// testReplayReportsTheInbox checks the API and the console. The consumer's name is not the listener's.
func testReplayReportsTheInbox(t *testing.T, svc *service.Service) {
	t.Helper()
	server := httptest.NewServer(svc.Handler())
	defer server.Close()
	client := must(admin.NewClient(admin.ClientConfig{URL: server.URL, Token: adminToken, Transport: server.Client().Transport}))
	var p ops.Preview
	testkit.Until(t, "the deliveries are recorded", func() bool {
		p = must(client.Preview(t.Context(), ops.Actor{}, ops.PreviewRequest{Verb: ops.VerbReplay, Destination: "order-view", Where: "type:a"}))
		return p.Events == 4
	})
	op, err := client.StartOperation(t.Context(), ops.Actor{}, ops.StartRequest{Token: p.Token, Reason: "rebuild"})
	check(t, err)
	testkit.Until(t, "the replay is done", func() bool {
		op = must(client.GetOperation(t.Context(), ops.OperationRequest{ID: op.ID}))
		return op.State == ops.OperationDone
	})
	if got := fmt.Sprint(p.InInbox, op.InInbox); got != "[{order_view 4}] [{order_view 4}]" {
		t.Errorf("the preview and the result have %s", got)
	}
	for _, path := range []string{"/operations/preview?token=" + op.ID, "/operations/" + op.ID} {
		if page := get(svc.Handler(), path, adminToken).Body.String(); !strings.Contains(page, "the inbox has 4 of these events") {
			t.Errorf("%s does not report the inbox: %s", path, page)
		}
	}
}
