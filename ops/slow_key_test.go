package ops_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

func TestSlowDeliveryDoesNotCountAsBlockedKey(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		for table, s := range map[string]store.SQLStore{"outbox_events": f.store, "adopted": (&bulkFixture{fixture: f}).adopt()} {
			b := &bulkFixture{fixture: f, table: table, events: s}
			b.service = b.newService(ops.ServiceConfig{})
			b.add(1, 1)
			slow := memsink.New(memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
				<-f.Context().Done()
				return memsink.Deliver
			}})
			r, err := relay.New(patient.Relay(relay.Config{Store: s, Logger: slog.New(slog.DiscardHandler), Destinations: []relay.Destination{
				{Name: "main", Sink: slow, SlowAfter: 10 * time.Millisecond}}}))
			f.check(err)
			var running sync.WaitGroup
			f.Cleanup(running.Wait)
			running.Go(func() { _ = r.Run(f.Context()) })
			b.await(store.InHand, 1)
			b.add(1, 1)
			testkit.Until(f, "the second event waits for the first", func() bool {
				page, err := b.events.Scan(f.Context(), store.ScanParams{States: []store.State{store.Pending}})
				f.check(err)
				return len(page.Events) == 1 && page.Events[0].Reason == "held behind 1"
			})
			status, err := b.events.Status(f.Context())
			f.check(err)
			equal(f, table+": blocked keys", status.Destinations[0].BlockedKeys.N, 0)
			equal(f, table+": oldest blocked", status.Destinations[0].OldestBlocked, 0)
		}
	})
}
