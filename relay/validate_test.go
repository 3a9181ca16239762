package relay

import (
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/store"
)

type schemaPendingError struct{ error }

func (schemaPendingError) RetryAfter() time.Duration { return time.Second }

func TestValidateKeepsOrderAndAttempts(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		ids := w.add("invalid", "invalid", "invalid", "early", "early", "early", "other")
		var deployed atomic.Bool
		w.start(func(c *Config) {
			c.Destinations[0].Retry = Retry{MaxAttempts: 1, MaxAge: time.Second}
			c.Destinations[0].Validate = func(r *outrider.Record, _ string) (*outrider.Record, error) {
				switch {
				case r.ID == ids[1]:
					return nil, errors.New("/total: is required")
				case r.ID == ids[4] && !deployed.Load():
					return nil, schemaPendingError{errors.New("unknown version")}
				}
				encoded := *r
				encoded.Payload = append([]byte("encoded "), r.Payload...)
				return &encoded, nil
			}
		})
		time.Sleep(time.Minute + time.Second/3)
		w.mustBe(store.Failed, ids[1])
		w.mustBe(store.Waiting, ids[4])
		w.mustBe(store.Pending, ids[2], ids[5])
		w.mustBe(store.Published, ids[0], ids[3], ids[6])
		w.mustHaveCostNothing()
		if e := w.entries()[ids[1]]; e.Class != "schema" || e.Message != "/total: is required" {
			w.t.Errorf("invalid event: %+v", e)
		}

		deployed.Store(true)
		w.wait(5, time.Minute)
		if got := w.arrived("early"); !slices.Equal(got, ids[3:6]) {
			w.t.Errorf("arrived %v, want %v", got, ids[3:6])
		}
		for _, m := range w.sink.Messages() {
			if string(m.Payload) != "encoded {}" {
				w.t.Errorf("payload %q", m.Payload)
			}
		}
	})
}

func TestSlowValidationDoesNotDelayEarlierEvents(t *testing.T) {
	t.Parallel()
	inWorld(t, memsink.Config{}, func(w *world) {
		keys := make([]string, 300)
		for i := range keys {
			keys[i] = strconv.Itoa(i)
		}
		ids := w.add(keys...)
		w.start(func(c *Config) {
			c.Destinations[0].Validate = func(r *outrider.Record, _ string) (*outrider.Record, error) {
				time.Sleep(100 * time.Millisecond)
				return r, nil
			}
		})
		time.Sleep(5 * time.Second)
		if got := w.arrived(keys[0]); !slices.Equal(got, ids[:1]) {
			w.t.Errorf("after a sixth of the validations, %v arrived, want the first event", got)
		}
		w.wait(len(ids), 2*time.Minute)
	})
}
