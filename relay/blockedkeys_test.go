package relay

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

func TestKeyBlockedBeforeOrderSkipIsReported(t *testing.T) {
	inWorld(t, failKey(answer(sink.Reject, sink.ClassInvalid), 0), func(w *world) {
		warns := func(order Order) bool {
			var log strings.Builder
			r := w.start(func(c *Config) {
				c.Logger, c.Destinations[0].Order = slog.New(slog.NewTextHandler(&log, nil)), order
			})
			time.Sleep(time.Minute)
			r.end()
			return strings.Contains(log.String(), "blocked_keys=1")
		}
		ids := w.add("bad", "bad")
		for range 2 {
			if warns(Block) {
				t.Error("got a warning under Block")
			}
		}
		if !warns(Skip) {
			t.Error("got no warning after the change to Skip")
		}
		// The suggested retry unblocks the key even though the event fails again.
		if _, err := w.store.Retry(t.Context(), store.Target{Key: "bad"}); err != nil {
			t.Fatal(err)
		}
		warns(Skip)
		w.mustBe(store.Failed, ids...)
		if warns(Skip) {
			t.Error("got a warning although no key is blocked")
		}
	})
}
