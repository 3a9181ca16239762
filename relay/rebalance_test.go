package relay

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/sink"
)

// slowKey has messages of keys that begin with "slow" take a time.
func slowKey(d time.Duration) memsink.Config {
	return memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
		if strings.HasPrefix(m.Key, "slow") {
			select {
			case <-time.After(d):
			case <-ctx.Done():
				return sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout}
			}
		}
		return memsink.Deliver
	}}
}

// A message that takes long holds up no key but its own, also where lanes are to
// move meanwhile: because a relay comes, or because one goes and its lanes are to
// be joined with others.
func TestSlowMessageWhileLanesMove(t *testing.T) {
	goOn := func(w *world) {
		w.t.Helper()
		for range 10 {
			n := w.sink.Len()
			w.add(many(50, 50)...)
			w.wait(n+50, 2*time.Second)
			time.Sleep(100 * time.Millisecond)
		}
	}
	t.Run("Join", func(t *testing.T) {
		inWorld(t, slowKey(25*time.Second), func(w *world) {
			a := w.start()
			w.add("slow")
			time.Sleep(2 * time.Second) // it is set aside
			goOn(w)
			b := w.start()
			goOn(w)
			time.Sleep(30 * time.Second)
			if n := b.Health().Destinations[0].Lanes; n != 32 {
				t.Errorf("the relay that came has %d lanes when the message has ended", n)
			}
			a.end()
			b.end()
		})
	})
	t.Run("Leave", func(t *testing.T) {
		inWorld(t, slowKey(25*time.Second), func(w *world) {
			stay, leave := w.start(), w.start()
			time.Sleep(5 * time.Second)
			w.add("slow")
			time.Sleep(2 * time.Second)
			if leave.Health().Destinations[0].InFlight > 0 {
				stay, leave = leave, stay
			}
			leave.end()
			goOn(w)
			time.Sleep(40 * time.Second)
			if n := stay.Health().Destinations[0].Leases; n != 1 {
				t.Errorf("the relay that stayed has %d leases when the message has ended", n)
			}
			stay.end()
		})
	})
}

// Where there is a slow message all the time, lanes move all the same.
func TestLanesMoveBesideMessagesThatAreAlwaysSlow(t *testing.T) {
	// They take 7, 8, ... seconds, so that one or another always is on its way.
	took := memsink.Config{Decide: func(ctx context.Context, m sink.Message) sink.Result {
		n, err := strconv.Atoi(m.Key)
		if err != nil {
			return answer(sink.Reject, sink.ClassRefused)
		}
		sleep(ctx, time.Duration(n)*time.Second)
		return memsink.Deliver
	}}
	inWorld(t, took, func(w *world) {
		a := w.start()
		var b *running
		for i := 0; b == nil || b.Health().Destinations[0].Lanes != 32; i++ {
			if i == 20 {
				b = w.start()
			}
			if i > 200 { // PublishTimeout, and what is in hand then may need a few calls more
				w.t.Fatalf("the relay that came has %d lanes", b.Health().Destinations[0].Lanes)
			}
			w.add(strconv.Itoa(7 + i%7))
			time.Sleep(time.Second)
		}
		a.end()
		b.end()
	})
}

// Leases are joined at one place, at which who comes first has to wait. So it is
// not tried while one of them has a backlog.
func TestLeasesAreJoinedBehindTheBacklog(t *testing.T) {
	paced := memsink.Config{Decide: func(context.Context, sink.Message) sink.Result {
		time.Sleep(100 * time.Millisecond)
		return memsink.Deliver
	}}
	inWorld(t, paced, func(w *world) {
		ops := &opCounter{open: map[string]int{}}
		w.store.SetFaults(ops.hooks())
		small := func(c *Config) { c.MaxRecords = 10 }
		stay, leave := w.start(small), w.start(small)
		time.Sleep(5 * time.Second)
		before := ops.of(memstore.OpMerge)
		w.add(many(5000, 500)...)
		leave.end()
		time.Sleep(3 * time.Second)
		if n := stay.Health().Destinations[0]; n.Lanes != 64 || w.sink.Len() > 4000 {
			t.Errorf("want a relay with all lanes and a backlog: %+v, %d arrived", n, w.sink.Len())
		}
		w.wait(4000, time.Hour)
		if n := ops.of(memstore.OpMerge) - before; n > 0 {
			t.Errorf("a merge was tried %d times beside the backlog", n)
		}
		w.wait(5000, time.Hour)
		time.Sleep(30 * time.Second)
		if n := stay.Health().Destinations[0].Leases; n != 1 {
			t.Errorf("behind the backlog the relay has %d leases", n)
		}
		stay.end()
	})
}
