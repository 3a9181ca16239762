package ops_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

func TestScheduledTasksAreRunOrCanceled(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "outbox_tasks")
		later := "4000000000000000"
		if f.dialect == outrider.Postgres {
			later = "'2096-01-01'"
		}
		for _, name := range []string{"Run", "Run", "Cancel", "Cancel", "Cancel", "Keep"} {
			f.exec(`insert into outbox_tasks (task_type, payload, available_at) values ('` + name + `', '1', ` + later + `)`)
		}
		for _, where := range []string{"type:Cancel", "row:3", "state:failed,scheduled"} {
			equal(f, "tasks that "+where+" discards", b.preview(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: where}).Events, 0)
		}

		run := b.start(ops.PreviewRequest{Verb: ops.VerbRedrive, Where: "state:scheduled type:Run"}, ops.StartRequest{})
		b.runTo(run.ID, ops.OperationDone, ops.OperationProgress{Succeeded: 2})
		b.drain(2)

		token := b.preview(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "state:scheduled type:Cancel"}).Token
		f.exec(`update outbox_tasks set status = 'DONE' where id = 5`)
		b.runTo(b.must(b.tryStart(ops.StartRequest{Token: token})).ID, ops.OperationDone, ops.OperationProgress{Succeeded: 2, Skipped: 1})
		equal(f, "canceled tasks", b.inState(store.Discarded), 2)
		equal(f, "scheduled tasks", b.inState(store.Scheduled), 1)
	})
}

// addScheduled adds one event of each type that is due in a year.
func (b *bulkFixture) addScheduled(types ...string) {
	b.Helper()
	outbox, err := outrider.New(outrider.Config{Dialect: b.dialect})
	b.check(err)
	tx, err := b.db.BeginTx(b.Context(), nil)
	b.check(err)
	for _, name := range types {
		b.check(outbox.Add(b.Context(), tx, outrider.Event{AggregateType: "order", AggregateID: "k0", Type: name, Payload: []byte("1"), Delay: 365 * 24 * time.Hour}))
	}
	b.check(tx.Commit())
}

func TestScheduledEventsAreSentOrDiscarded(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "outbox_events")
		b.addScheduled("Send", "Send", "Cancel", "Cancel", "One", "One", "Keep")
		b.add(1, 1)
		b.await(store.Published, 1) // the relay has read the others
		b.drain(1)
		for _, where := range []string{"type:Cancel", "row:3", "state:failed,scheduled", "state:pending,scheduled"} {
			equal(f, "events that "+where+" discards", b.preview(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: where}).Events, 0)
		}
		b.perform(ops.PreviewRequest{Verb: ops.VerbRedrive, Where: "state:scheduled type:Send"}, 2)
		b.perform(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "state:scheduled type:Cancel"}, 2)
		skipped, err := b.skip("5")
		f.check(err)
		retried, err := b.service.Retry(f.Context(), bulkRequester, ops.ChangeRequest{ID: "6"})
		f.check(err)
		equal(f, "changed by ID", skipped.Changed+retried.Changed, 2)
		b.await(store.Published, 4)
		b.drain(3)
		equal(f, "discarded and scheduled events", [2]int{b.inState(store.Discarded), b.inState(store.Scheduled)}, [2]int{3, 1})
	})
}

func TestUnreadScheduledEventIsRefused(t *testing.T) {
	t.Parallel()
	f := openDatabase(t, "sqlite")
	f.enqueue(1)
	f.publish()
	b := &bulkFixture{fixture: f, table: "outbox_events", events: f.store}
	b.service = b.newService(ops.ServiceConfig{})
	b.addScheduled("Unread")
	_, err := b.skip(strconv.FormatInt(f.count("outbox_events"), 10))
	b.wantError(err, ops.ErrConflict, "until a relay has read the event")
	op := b.start(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "state:scheduled"}, ops.StartRequest{})
	b.runTo(op.ID, ops.OperationDone, ops.OperationProgress{Failed: 1})
	items, err := b.service.OperationItems(ops.WithMask(f.Context(), ops.Mask{All: true}), ops.ItemsRequest{ID: op.ID})
	f.check(err)
	equal(f, "a viewer sees the reason", strings.Contains(items.Items[0].Detail, "until a relay has read the event"), true)
}

func TestScheduledEventsInAdoptedTables(t *testing.T) {
	t.Parallel()
	for _, delivered := range []string{"mark", "delete", "note"} {
		t.Run(delivered, func(t *testing.T) {
			f := openDatabase(t, "sqlite")
			f.migrate(migrate.Rows)
			f.exec(`create table adopted (id integer primary key autoincrement, aggregate_id text, event_type text, payload text, send_at integer, sent_at integer)`)
			f.exec(`insert into adopted values (1, 'k', 'Placed', '1', 4000000000000, null), (2, 'k', 'Placed', '2', 4000000000000, null), (3, 'k', 'Placed', '3', null, null)`)
			table := rowstore.Table{Name: "adopted", AggregateID: "aggregate_id", Type: "event_type", Payload: "payload", AvailableAt: "send_at", Unit: "ms", Delivered: delivered}
			if delivered == "mark" {
				table.PublishedAt = "sent_at"
			}
			s, err := sqlitestore.OpenTable(f.Context(), sqlitestore.Config{Path: f.dsn}, table)
			f.check(err)
			f.Cleanup(func() { s.Close() })
			b := &bulkFixture{fixture: f, table: "adopted", events: store.SQLStore(s)}
			b.service = b.newService(ops.ServiceConfig{})
			b.startRelay([]relay.Destination{{Name: "main"}})
			testkit.Until(f, "the third row is sent", func() bool { return len(b.sink.Messages()) == 1 })

			skipped, err := b.skip("1")
			f.check(err)
			equal(f, "skipped, scheduled and discarded events", [3]int{skipped.Changed, b.inState(store.Scheduled), b.inState(store.Discarded)},
				[3]int{1, 1, map[string]int{"mark": 1, "note": 1}[delivered]})
			_, err = b.service.Retry(f.Context(), bulkRequester, ops.ChangeRequest{ID: "2"})
			if delivered == "note" {
				b.wantError(err, ops.ErrConflict, "leaves the rows unchanged")
				return
			}
			f.check(err)
			testkit.Until(f, "the second row is sent", func() bool { return len(b.sink.Messages()) == 2 })
			equal(f, "its payload", string(b.sink.Messages()[1].Payload), "2")
		})
	}
}
