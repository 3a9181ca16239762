package rabbitsink

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

// The client discards a return that the listener does not receive in time, and still reports the confirmation.
func TestDiscardedReturnIsNotDelivered(t *testing.T) {
	t.Parallel()
	testkit.FullOnly(t, "TestUnroutable")
	url, network, p := testdb.RabbitMQ(t), sinktest.NewNetwork(), place{name(), "here"}
	a := connect(t, url)
	a.exchange(p.exchange)
	a.queue(p, nil)
	s := closeLater(t, open(t, Config{URLs: []string{url}, ConfirmTimeout: testkit.Patience, dial: network.Dial}))
	l, err := s.connected(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ch, err := l.to(t.Context(), p.exchange)
	if err != nil {
		t.Fatal(err)
	}

	// The listener can receive the first return before it blocks, but not the second.
	const count = 2
	release := network.Stall(t)
	results := make(chan []sink.Result, 1)
	go func() { results <- publish(t, s, messages(p.exchange+"/unbound", count)) }()
	testkit.Until(t, "messages in flight", func() bool {
		ch.mu.Lock()
		defer ch.mu.Unlock()
		return ch.way[count] != nil && ch.way[count].confirm != nil
	})
	func() {
		ch.mu.Lock()
		defer ch.mu.Unlock()
		release()
		testkit.Until(t, "the last confirmation", ch.way[count].confirm.Acked)
	}()

	for i, r := range <-results {
		if r.Status != sink.Unknown && r.Status != sink.Retry {
			t.Errorf("unroutable message %d: %v", i, r.Status)
		}
	}
	if r := publish(t, s, messages(p.String(), 1))[0]; r.Status != sink.Delivered {
		t.Errorf("a message after the freeze: %v: %v", r.Status, r.Err)
	}
}
