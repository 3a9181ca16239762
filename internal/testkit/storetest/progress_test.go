package storetest

import (
	"runtime"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
)

// fatalRecorder records a fatal failure instead of failing the test.
type fatalRecorder struct {
	testing.TB
	failed bool
}

func (r *fatalRecorder) Fatalf(string, ...any) {
	r.failed = true
	runtime.Goexit()
}

func TestWaitFailsOnlyWithoutProgress(t *testing.T) {
	const steps = 20
	for _, distinct := range []int{steps, 1} {
		synctest.Test(t, func(t *testing.T) {
			recorder := &fatalRecorder{TB: t}
			b := &bench{Outbox: &Outbox{}, t: recorder, ctx: t.Context(), ledger: NewLedger()}
			for i := range distinct {
				b.ledger.Begin().Add(outrider.Event{ID: strconv.Itoa(i), Unordered: true})
			}
			done := make(chan struct{})
			go func() {
				defer close(done)
				step := 0
				b.until("the last step", func() bool {
					time.Sleep(limit / 2)
					b.ledger.Delivered(mainDest, outrider.Record{Event: outrider.Event{ID: strconv.Itoa(step % distinct), Unordered: true}})
					step++
					return step == steps
				})
			}()
			<-done
			if want := distinct == 1; recorder.failed != want {
				t.Errorf("%d slow deliveries of %d events: failed = %v, want %v", steps, distinct, recorder.failed, want)
			}
		})
	}
}
