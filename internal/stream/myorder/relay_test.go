package myorder_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/relay"
)

// A hintLog records whether a log line has contained the hint of a halt.
type hintLog struct{ found atomic.Bool }

func (l *hintLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "outrider rebase") {
		l.found.Store(true)
	}
	return len(line), nil
}

func (o *outbox) startRelay(to *memsink.Sink, log *hintLog) (stop func() error) {
	logger := slog.New(slog.NewTextHandler(log, nil))
	s, err := mystore.OpenStream(o.t.Context(), mystore.Config{DSN: faults.Distant(o.t, o.dsn), Logger: logger})
	o.must(err)
	r, err := relay.New(patient.Relay(relay.Config{Store: s, Logger: logger, Gate: relay.NewGate(),
		Destinations: []relay.Destination{{Name: "main", Sink: to}}}))
	o.must(err)
	ctx, cancel := context.WithCancel(o.t.Context())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	stop = sync.OnceValue(func() error {
		cancel()
		return cmp.Or(<-done, s.Close())
	})
	o.t.Cleanup(func() { _ = stop() }) // the test has checked the result, or has failed
	return stop
}

func TestRelayReportsATruncateAndResumesAfterRebase(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		to, log := memsink.New(memsink.Config{}), &hintLog{}
		stop := o.startRelay(to, log)
		o.insertTypes("a", "b")
		testkit.Until(o.t, "the first events have been settled", func() bool {
			return o.number("select coalesce(max(base), 0) from outbox_stream_leases") >= 2<<myorder.Shift
		})
		o.exec("truncate outbox_events")
		o.insertTypes("c", "d", "e")
		testkit.Until(o.t, "the relay has logged the hint", log.found.Load)
		o.must(stop())

		_, err := myorder.Rebase(t.Context(), o.db, false)
		o.must(err)
		o.insertTypes("f")
		stop = o.startRelay(to, log)
		testkit.Until(o.t, "all events have arrived", func() bool { return len(to.Messages()) >= 6 })
		o.must(stop())
		var types []string
		ids := map[string]bool{}
		for _, m := range to.Messages() {
			types, ids[fmt.Sprint(m.ID)] = append(types, m.Type), true
		}
		if !slices.Equal(types, []string{"a", "b", "c", "d", "e", "f"}) || len(ids) != 6 {
			t.Errorf("delivered %q with %d event IDs", types, len(ids))
		}
	})
}
