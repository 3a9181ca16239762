package storekit

import (
	"testing"
	"time"
)

// pacedAt returns a pacer that has seen events at a fixed interval, and the time of the last one.
func pacedAt(gap time.Duration) (PollPacer, time.Time) {
	p, now := NewPollPacer(2*time.Millisecond, 100*time.Millisecond), time.Unix(1, 0)
	for range 100 {
		now = now.Add(10 * gap)
		p.Observe(now, 10)
	}
	return p, now
}

func TestPollPacer(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name               string
		gap, silence, want time.Duration
	}{
		{"2,000 events per second", ms / 2, 0, 2 * ms},
		{"125 events per second", 8 * ms, 0, 4 * ms},
		{"just after a rare event", time.Hour, 0, 10 * ms},
		{"a pause after a burst", ms / 2, 200 * ms, 20 * ms},
		{"idle", 8 * ms, time.Hour, 100 * ms},
	} {
		p, now := pacedAt(c.gap)
		p.Observe(now.Add(c.silence), 0)
		if got := p.Interval().Round(time.Microsecond); got != c.want || p.Silence() != c.silence {
			t.Errorf("%s: interval %v, silence %v; want %v, %v",
				c.name, got, p.Silence(), c.want, c.silence)
		}
	}
}

func TestPollPacerStartsBusyButNotSteady(t *testing.T) {
	p := NewPollPacer(2*time.Millisecond, time.Second)
	p.Observe(time.Unix(1, 0), 0)
	if _, steady := p.SteadyInterval(); p.Interval() != 2*time.Millisecond || steady {
		t.Errorf("interval %v, steady %t", p.Interval(), steady)
	}
}

func TestSteadyIntervalSpansTwoEvents(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct{ gap, silence, want time.Duration }{
		{ms / 2, 0, 2 * ms}, {8 * ms, 0, 16 * ms}, {15 * ms, 0, 20 * ms}, {25 * ms, 0, 0}, {8 * ms, 20 * ms, 0},
	} {
		p, now := pacedAt(c.gap)
		p.Observe(now.Add(c.silence), 0)
		if got, steady := p.SteadyInterval(); got.Round(ms) != c.want || steady != (c.want > 0) {
			t.Errorf("%+v: got %v, %t", c, got, steady)
		}
	}
}
