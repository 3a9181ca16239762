package ops

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/store"
)

type statusCounter struct {
	store.SQLStore
	calls int
}

func (c *statusCounter) Status(context.Context) (store.Status, error) {
	c.calls++
	return store.Status{}, nil
}

func TestSamplesRepeatAnEmptyBacklogDuringOneSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counter, silence := &statusCounter{}, idle.NewSilence(idle.MaxInterval)
		s := &sampler{Recorder: &Recorder{monitor: &Monitor{}}, wasIdle: true}
		s.monitor.cfg.store = counter
		sampleAfter := func(d time.Duration, wantCalls int) {
			t.Helper()
			time.Sleep(d)
			if s.currentBacklogs(idle.With(t.Context(), silence)); counter.calls != wantCalls {
				t.Fatalf("%d calls of Status, want %d", counter.calls, wantCalls)
			}
		}
		sampleAfter(time.Minute, 1)
		sampleAfter(time.Minute, 1)
		sampleAfter(maxQuietAge, 2)
		silence.End()
		sampleAfter(time.Minute, 3)
		s.wasIdle = false
		sampleAfter(time.Minute, 4)
	})
}
