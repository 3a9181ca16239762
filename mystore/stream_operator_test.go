package mystore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

var (
	toFirst  = store.Destination{Name: "first"}
	toSecond = store.Destination{Name: "second"}
	toNow    = store.Destination{Name: "now", FromNow: true}

	blocking = store.Outcome{State: store.Failed, Attempts: 1, Class: "invalid", Message: "refused"}
)

// An event is pending while it is inside a gap, and then until each destination has passed its
// position. That includes a destination that started after its ID.
func TestLateEventStates(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		o.insert("a")
		late := o.insertUncommitted("b")
		o.insert("c")
		o.deliver(o.stream, toFirst, 2, nil)
		o.deliver(o.stream, toNow, 0, nil)
		o.check(late.Commit())
		o.wantText(`select count(*) from outbox_stream_late`, "0")
		o.wantStates("first", rowsByState{store.Published: "1 3", store.Pending: "2"})
		o.wantStates("now", rowsByState{store.Excluded: "1 3", store.Pending: "2"})
		status, err := o.stream.Status(o.Context())
		o.check(err)
		if status.OpenGaps != 1 || status.Destinations[0].Excluded.N+status.Destinations[1].Excluded.N != 2 {
			o.Errorf("want one gap and two excluded events: %+v", status)
		}
		o.cleanUp("2")

		o.deliver(o.stream, toFirst, 1, nil)
		o.wantStates("first", rowsByState{store.Published: "2"})
		o.wantStates("now", rowsByState{store.Pending: "2"})
		o.cleanUp("2")
		batches, err := o.stream.History(o.Context(), "2")
		o.check(err)
		if len(batches) != 1 || batches[0].Records != 1 || batches[0].FromRow != "2" {
			o.Errorf("want only the batch of the late event: %+v", batches)
		}

		o.deliver(o.stream, toNow, 1, nil)
		o.wantText(`select count(*) from outbox_stream_late`, "1")
		o.cleanUp("")
		o.wantText(`select count(*) from outbox_stream_late`, "0")
	})
}

// Late events block a key and wait in it, although their IDs are below its position.
func TestLateEventsInBlockedKey(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		head, follower := o.insertUncommitted("k"), o.insertUncommitted("k")
		o.insert("k")
		o.deliver(o.stream, toFirst, 1, nil)
		o.check(head.Commit())
		o.deliver(o.stream, toFirst, 1, map[string]store.Outcome{"1": blocking})
		o.check(follower.Commit())
		o.insert("k", "other")
		o.deliver(o.stream, toFirst, 1, nil)
		o.wantStates("first", rowsByState{store.Failed: "1", store.Pending: "2 4", store.Published: "3 5"})
		if rows := o.scanAll(store.ScanParams{Key: "k", States: []store.State{store.Pending}}); fmt.Sprint(rows) != "[2 4]" {
			o.Errorf("the pending events of the key are %v", rows)
		}
		if row, err := o.stream.BlockingRow(o.Context(), "first", "k"); row != "1" {
			o.Errorf("the FAILED event does not block its key: %v", err)
		}
		o.cleanUp("1 2 4")

		n, err := o.stream.Skip(o.Context(), store.Target{Key: "k"})
		o.check(err)
		o.wantStates("first", rowsByState{store.Discarded: "1", store.Pending: "2 4"})
		if sent := o.deliver(o.stream, toFirst, 2, nil); n != 1 || sent[0].Row != "2" || sent[1].Row != "4" {
			o.Errorf("skipped %d events, and then sent %+v", n, sent)
		}
		o.cleanUp("")
	})
}

// The state column of the row layout applies only to the converted destination.
func TestConvertedStates(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		ctx, rows := o.Context(), o.db.open(o, mystore.Config{})
		o.insert("erased")
		o.deliver(rows, toFirst, 1, nil)
		o.check(rows.ErasePayloads(ctx, o.expired(rows, true)[0], nil))
		o.insert("sent", "failed")
		sent := o.deliver(rows, toFirst, 2, map[string]store.Outcome{"3": blocking})
		o.insert("new")
		o.convert()
		o.deliver(o.stream, toSecond, 0, nil)
		o.wantStates("first", rowsByState{store.Published: "1 2", store.Failed: "3", store.Pending: "4"})
		o.wantStates("second", rowsByState{store.Excluded: "1", store.Pending: "2 3 4"})
		records, err := o.stream.DeliveryRecords(ctx, []store.Entry{{Destination: "first", Row: "2"}, {Destination: "second", Row: "2"}})
		o.check(err)
		if len(records[0]) != 1 || len(records[1]) != 0 {
			o.Errorf("want a record only for the converted destination: %+v", records)
		}
		o.cleanUp("1 2 3 4")

		changed, err := o.stream.Apply(ctx, store.ApplyParams{Action: store.Replay, Destination: "first", Rows: []string{"1", "2"}}, nil)
		o.check(err)
		if again := o.deliver(o.stream, toFirst, 2, nil); fmt.Sprint(changed) != "[2]" || again[1].ID != sent[0].ID {
			o.Errorf("replayed %v as %+v, want the event %s", changed, again, sent[0].ID)
		}
		o.deliver(o.stream, toSecond, 3, nil)
		o.wantStates("second", rowsByState{store.Excluded: "1", store.Published: "2 3 4"})

		_, err = o.stream.Retire(ctx, "first", false)
		o.check(err)
		o.deliver(o.stream, toFirst, 0, nil)
		o.wantStates("first", rowsByState{store.Excluded: "1", store.Pending: "2 3 4"})
		o.deliver(o.stream, toFirst, 3, nil)
		o.cleanUp("")
	})
}

// An archived event returns for one destination with its derived event ID, once.
func TestStreamReinsertsDerivedIDs(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		o.insert("a", "b")
		o.deliver(o.stream, toFirst, 2, map[string]store.Outcome{"2": blocking})
		o.deliver(o.stream, toSecond, 2, nil)
		stored, err := o.stream.Show(o.Context(), "2")
		o.check(err)
		archived := o.cleanUp("2")
		archived = append(archived, archived[0], store.Retained{Record: stored[0].Record})
		rows, err := o.stream.Reinsert(o.Context(), "second", archived, nil, nil)
		o.check(err)
		if strings.Join(rows, ",") != "3,," {
			o.Fatalf("reinserted %q", rows)
		}
		o.wantStates("first", rowsByState{store.Failed: "2"})
		o.wantStates("second", rowsByState{store.Published: "2", store.Waiting: "3"})
		o.wantText(`select group_concat(destination) from outbox_state where id = 3`, "second")
		o.cleanUp("2 3")
		if got := o.deliver(o.stream, toSecond, 1, nil)[0]; got.ID != archived[0].Record.ID || string(got.Payload) != "{}" {
			o.Errorf("got %+v, want %+v", got, archived[0].Record)
		}
	})
}

// Retention neither waits for an application's transaction nor makes an insert wait.
func TestStreamRetentionAndWriters(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		o.insert("a")
		o.insertUncommitted("b")
		o.insert("c")
		o.insertUncommitted("d")
		o.deliver(o.stream, toFirst, 2, nil)
		insert := func(context.Context, outrider.Execer) error {
			o.insertUncommitted("c")
			return nil
		}
		o.check(o.stream.ErasePayloads(o.Context(), o.expired(o.stream, true)[0], insert))
		o.deliver(o.stream, toSecond, 0, nil)
		o.wantStates("second", rowsByState{store.Excluded: "1 3"})
		_, err := o.stream.Retire(o.Context(), "second", false)
		o.check(err)
		o.check(o.stream.Drop(o.Context(), o.expired(o.stream, false)[0], insert))
		o.wantText(`select count(*) from outbox_events`, "0")
	})
}

// A row with an explicit ID that the order had passed is kept, is reported once a relay has found
// it, and is delivered after a rebase.
func TestStreamKeepsMissedRow(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		o.insert("a", "b")
		o.deliver(o.stream, toFirst, 2, nil)
		o.db.exec(o, `delete from outbox_events where id = 1`)
		o.db.exec(o, `insert into outbox_events (id, aggregate_type, aggregate_id, event_type) values (1, 'a', 'missed', 'T')`)
		if segments := o.expired(o.stream, false); len(segments) != 1 || fmt.Sprint(segments[0].Rows) != "[2]" {
			o.Fatalf("expired: %+v", segments)
		}
		o.db.exec(o, `insert into outbox_stream_strays (id) values (1)`)
		o.wantStates("first", rowsByState{store.Pending: "1", store.Published: "2"})
		if codes := o.findings(o.stream); codes != "rows-missed" {
			o.Errorf("findings: %s", codes)
		}
		o.rebase(1)
		if sent := o.deliver(o.stream, toFirst, 1, nil); sent[0].Key != "missed" {
			o.Errorf("sent %+v", sent)
		}
	})
}

// rebase requires that a dry run and a rebase both report some pending events.
func (o *inspected) rebase(pending int64) {
	o.Helper()
	for _, dry := range []bool{true, false} {
		report, err := o.stream.Rebase(o.Context(), dry)
		o.check(err)
		if report.Changed == dry || report.Pending["first"] != pending {
			o.Fatalf("rebase with dry = %v: %+v", dry, report)
		}
	}
}

// After the row IDs went backward, nothing is deleted until a rebase, which needs stopped relays.
func TestStreamReportsReusedIDs(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		ctx := o.Context()
		o.convert()
		o.insert("a", "b")
		o.deliver(o.stream, toFirst, 2, nil)
		running, err := o.stream.Join(ctx, store.JoinParams{Relay: "running", TTL: 1e12, Grace: 1e12, Destinations: []store.Destination{toFirst}})
		o.check(err)
		o.db.exec(o, `truncate outbox_events`)
		o.insert("reused")
		status, err := o.stream.Status(ctx)
		o.check(err)
		leases, err := o.stream.InspectLeases(ctx)
		o.check(err)
		if codes := o.findings(o.stream); !status.NeedsRebase || !leases.NeedsRebase || len(status.Warnings) != 1 || codes != "position-invalid" {
			o.Errorf("findings %q, status %+v", codes, status)
		}
		if page, err := o.stream.Segments(ctx, store.SegmentParams{Periods: store.Periods{Published: 1}}); err == nil {
			o.Errorf("retention listed %+v", page)
		}
		if _, err := o.stream.Rebase(ctx, false); err == nil || !strings.Contains(err.Error(), "relay running is running") {
			o.Errorf("rebase while a relay runs: %v", err)
		}
		o.check(running.Leave(ctx))
		o.rebase(1)
		if sent := o.deliver(o.stream, toFirst, 1, nil); sent[0].Key != "reused" || o.findings(o.stream) != "" {
			o.Errorf("sent %+v; findings: %s", sent, o.findings(o.stream))
		}
	})
}

// A role that can only read sees the state of the order, and what a relay with that role would lack.
func TestStreamDiagnosis(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		o.insertUncommitted("a")
		o.insert("b", "c")
		o.deliver(o.stream, toFirst, 2, map[string]store.Outcome{"2": blocking})
		o.db.exec(o, `delete from outbox_events where id = 2`)
		o.db.exec(o, `update outbox_stream set warning = 'delivery will stop at 10 open gaps: end the transactions'`)
		database := o.text(`select database()`)
		user := "v" + database[max(0, len(database)-20):]
		o.db.exec(o, `create user `+user+` identified by 'secret'`)
		defer o.db.exec(o, `drop user `+user)
		o.db.exec(o, "grant select on `"+database+"`.* to "+user)
		viewer, err := mystore.OpenStream(o.Context(), mystore.Config{DSN: "mysql://" + user + ":secret" + o.db.dsn[strings.Index(o.db.dsn, "@"):]})
		o.check(err)
		defer viewer.Close()
		status, err := viewer.Status(o.Context())
		o.check(err)
		if status.OpenGaps != 1 || len(status.Warnings) != 1 || status.Storage.Bytes == 0 {
			o.Errorf("status: %+v", status)
		}
		for s, want := range map[*mystore.Stream]string{
			o.stream: "failed-rows-deleted gaps-open",
			viewer:   "failed-rows-deleted deliveries-unrecorded gaps-open privileges-missing privileges-missing",
		} {
			if got := o.findings(s); got != want {
				o.Errorf("findings: got %q, want %q", got, want)
			}
		}
	})
}

func TestStreamListsPartitions(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		o.db.exec(o, `alter table outbox_events drop primary key, add primary key (id, created_at) partition by range (floor(unix_timestamp(created_at)))
			(partition old values less than (1700000000), partition rest values less than maxvalue)`)
		partitions, err := o.stream.ListPartitions(o.Context())
		o.check(err)
		end, err := o.stream.PartitionsEnd(o.Context())
		o.check(err)
		if len(partitions) != 2 || partitions[0].To != "2023-11-14T22:13:20Z" || partitions[1].From != partitions[0].To || partitions[1].To != "" || end.Unix() != 1700000000 {
			o.Errorf("partitions %+v end at %v", partitions, end)
		}
		if codes := o.findings(o.stream); codes != "partitions-unmanaged" {
			o.Errorf("findings: %s", codes)
		}
	})
}

// The view is optional, so reverting it needs no force and stops nothing.
func TestStreamWithoutView(t *testing.T) {
	inspectEach(t, func(o *inspected) {
		o.convert()
		o.insert("a")
		options := migrate.Options{Dialect: outrider.MySQL, Set: migrate.Positions, To: 2}
		_, err := migrate.Down(o.Context(), o.db.DB, options)
		o.check(err)
		o.wantText(`select count(*) from information_schema.views where table_schema = database()`, "0")
		options.To = 0
		o.check(migrate.Check(o.Context(), o.db.DB, options))
	})
}
