package ops_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// newBlockingBulk is like newBulk, but a FAILED event blocks its key.
func newBlockingBulk(f *fixture, table string, s store.SQLStore) *bulkFixture {
	b := &bulkFixture{fixture: f, table: table, events: s}
	b.service = b.newService(ops.ServiceConfig{})
	b.startRelay([]relay.Destination{{Name: "main"}})
	return b
}

func TestReplayLeavesOutBlockedKeys(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"adopted", "outbox_events"} {
		t.Run(table, func(t *testing.T) {
			onDatabases(t, []string{"postgres", "mysql", "mysql-stream", "sqlite"}, func(f *fixture) {
				events := f.store
				if table == "adopted" {
					events = (&bulkFixture{fixture: f}).adopt()
				}
				b := newBlockingBulk(f, table, events)
				b.add(4, 2)
				b.await(store.Published, 4)
				b.drain(4)
				b.addFailed(1, 1)
				b.add(1, 1)

				eligible, ineligible := 4, "[]" // a stream sends a replayed event regardless of its key
				if _, rows := events.(store.RowStore); rows {
					eligible, ineligible = 2, "[{a FAILED event blocks its key; redrive or discard that event first 2}]"
				}
				equal(f, "ineligible", fmt.Sprint(b.preview(replayAll).Ineligible), ineligible)
				b.perform(replayAll, int64(eligible))
				b.drain(eligible)
				b.perform(redriveAll, 1)
				b.await(store.Published, 6)
				unblocked := b.drain(2)
				equal(f, "events after the redrive", unblocked[0].payload+unblocked[1].payload, "56")
			})
		})
	}
}

func TestReplaySkipsAKeyThatIsBlockedAfterThePreview(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBlockingBulk(f, "adopted", (&bulkFixture{fixture: f}).adopt())
		b.add(4, 2)
		b.await(store.Published, 4)
		b.drain(4)
		id := b.start(replayAll, ops.StartRequest{}).ID
		b.addFailed(1, 1)

		b.runTo(id, ops.OperationDone, ops.OperationProgress{Succeeded: 2, Skipped: 2})
		b.drain(2)
		equal(f, "published events", b.inState(store.Published), 4)
	})
}

func TestKeyIsBlockedOnlyIfAnEventWaits(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBlockingBulk(f, "outbox_events", f.store)
		status := func() store.DestinationStatus {
			s, err := b.events.Status(f.Context())
			f.check(err)
			return s.Destinations[0]
		}
		b.addFailed(3, 3)
		equal(f, "blocked keys", status().BlockedKeys.N, 0)
		equal(f, "oldest blocked", status().OldestBlocked, 0)
		b.add(2, 1)
		testkit.Until(f, "one key is blocked", func() bool {
			s := status()
			return s.BlockedKeys.N == 1 && s.OldestBlocked > 0
		})
	})
}

func TestPreviewCountsOtherEventsOfKeys(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBlockingBulk(f, "outbox_events", f.store)
		b.add(4, 2)
		b.await(store.Published, 4)
		b.addFailed(2, 2)
		b.add(3, 2)
		discard := ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "key:k0"}
		testkit.Until(f, "the new events are blocked", func() bool { return b.preview(redriveAll).Unblocks == store.Count{N: 3} })
		p := b.preview(discard)
		equal(f, "the note", p.Order, "2 waiting events are blocked behind the selection, and will be released and sent.")
		equal(f, "overtaken FAILED events", p.Overtaken, store.Count{})
		p = b.preview(ops.PreviewRequest{Verb: ops.VerbReplay, Where: "row:1..3"})
		equal(f, "overtaken in a replay", p.Overtaken, store.Count{N: 1})
		equal(f, "released by a replay", p.Unblocks, store.Count{})
	})
}

func TestPreviewCountsBlockedEventsOfManyKeys(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBlockingBulk(f, "outbox_events", f.store)
		b.addFailed(210, 210)
		b.add(420, 210)
		testkit.Until(f, "all new events are counted", func() bool { return b.preview(redriveAll).Unblocks == store.Count{N: 420} })
	})
}

func TestEstimateAccountsForKeys(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "outbox_events")
		b.addFailed(10, 2)
		equal(f, "redrive", b.preview(redriveAll).EstimatedSeconds, 2)
		equal(f, "discard", b.preview(ops.PreviewRequest{Verb: ops.VerbDiscard, All: true}).EstimatedSeconds, 0.1)
	})
}

func TestUnknownOperationSuggestsTasks(t *testing.T) {
	_, err := newSQLiteBulk(t).service.GetOperation(t.Context(), ops.OperationRequest{ID: "op-aaaaaaaaaaaaaaaa"})
	if hint := outrider.Hint(err); !strings.Contains(hint, "--tasks") {
		t.Errorf("error %v has the hint %q", err, hint)
	}
}
