package mystore_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

// The claim that follows Relay.Wake stops at the ID of a rolled-back event, and leaves the next poll to the watcher.
func TestClaimWakesTheWatcher(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		s := db.openStream(t, mystore.Config{BusyPoll: time.Hour, IdlePoll: time.Hour})
		o := db.own(t, s)
		ctx, cancel := context.WithCancel(t.Context())
		var notified atomic.Int32
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer cancel()
		watcher.Go(func() { _ = s.Watch(ctx, func() { notified.Add(1) }) })
		testkit.Until(t, "the first poll", func() bool { return notified.Load() == 1 })

		const insert = `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Placed', '{}')`
		db.exec(t, insert)
		db.exec(t, `delete from outbox_events`)
		db.exec(t, insert)
		claimed := len(o.claim(store.Fresh).Records)
		testkit.Until(t, "the notification", func() bool { return notified.Load() == 2 })
		if claimed += len(o.claim(store.Fresh).Records); claimed != 1 {
			t.Errorf("claimed %d events, want 1", claimed)
		}
	})
}
