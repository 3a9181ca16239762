package relay

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
)

func TestConstantThrottlingIsReported(t *testing.T) {
	t.Parallel()
	const status = "the endpoint returned 503 Service Unavailable"
	var repaired atomic.Bool
	inWorld(t, memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		if repaired.Load() {
			return memsink.Deliver
		}
		return sink.Result{Status: sink.Retry, Class: sink.ClassThrottled, Err: errors.New(status + ": ann@example.com")}
	}}, func(w *world) {
		lines := &logLines{}
		r := w.start(func(c *Config) { c.Logger = lines.logger() })
		w.add(many(30, 30)...)
		time.Sleep(40 * time.Second)
		synctest.Wait()
		logged := lines.take(t, sink.ClassThrottled)
		if len(logged) != 1 || logged[0]["error"] != status || !strings.HasPrefix(logged[0]["since"].(string), "2000-01-01T00:00:0") {
			t.Errorf("the log has %v", logged)
		}
		failures := r.Health().Destinations[0].Failures
		if len(failures) != 1 || failures[0].Error != status || failures[0].Events != 30 || failures[0].Age < 35*time.Second {
			t.Errorf("the health has %+v", failures)
		}
		repaired.Store(true)
		time.Sleep(2 * time.Minute)
		if h := r.Health().Destinations[0]; h.Delivered != 30 || len(h.Failures) > 0 {
			t.Errorf("after the repair: %+v", h)
		}
		r.end()
	})
}
