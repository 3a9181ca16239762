package mystream

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
)

// order implements logstore.Order.
type order struct {
	*myorder.Sequencer
	watchers atomic.Int32 // those whose last poll succeeded
	// found holds a value after a lease's own poll has found events.
	found chan struct{}
}

func (o *order) Watched() bool { return o.watchers.Load() > 0 }

func (o *order) Refresh(ctx context.Context) (v myorder.View, err error) {
	if o.Watched() {
		_, err = o.PollWith(ctx, nil)
	} else {
		_, err = o.Advance(ctx)
	}
	return o.View(), err
}

// PollWith is the poll of a lease, as after Relay.Wake. It wakes the watcher, which notifies the other
// leases, and repeats a poll that has stopped at a hole in the IDs.
func (o *order) PollWith(ctx context.Context, prefetch myorder.Prefetch) (myorder.Progress, error) {
	end := o.End()
	p, err := o.Sequencer.PollWith(ctx, prefetch)
	if p.More || p.End != end {
		select {
		case o.found <- struct{}{}:
		default:
		}
	}
	return p, err
}

// sleep waits until d has passed or wake has a value. It returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	case <-wake:
	}
	return ctx.Err() == nil
}

// Watch implements store.Watcher. Its polls are those of the sequencer, so new events already have
// positions when the leases read them. Under a steady load, a single lease polls
// instead. The interval follows the arrival rate.
func (o *Outbox) Watch(ctx context.Context, notify func()) error {
	pacer := storekit.NewPollPacer(o.cfg.BusyPoll, o.cfg.IdlePoll)
	var counted int32 // in watchers
	defer func() { o.order.watchers.Add(-counted) }()
	announced := int64(-1)
	var prefetch myorder.Prefetch
	var wake <-chan struct{}
	for wait := time.Duration(0); sleep(ctx, wait, wake); {
		var err error
		p, delegated := myorder.Progress{End: o.order.End()}, prefetch != nil && o.Engine.LeasePolls()
		if !delegated {
			p, err = o.order.Sequencer.PollWith(ctx, prefetch)
		}
		prefetch, wake = nil, nil
		if err != nil {
			o.order.watchers.Add(-counted)
			if counted, announced, wait = 0, -1, o.cfg.IdlePoll; ctx.Err() == nil {
				notify() // the next claim reports the error
			}
			continue
		}
		o.order.watchers.Add(1 - counted)
		counted = 1
		var arrivals int64
		if p.End != announced && announced >= 0 {
			arrivals = max(1, (p.End-announced)>>myorder.Shift)
		}
		if p.End != announced || delegated {
			announced = p.End
			notify()
		}
		pacer.Observe(time.Now(), arrivals)
		wait = pacer.Interval()
		if delay, steady := pacer.SteadyInterval(); steady && arrivals < myorder.MaxPrefetch/2 {
			wait, prefetch = delay, o.Engine.Prefetch() // the next poll is likely to find a few events
		} else if !steady && p.Pause == 0 {
			wake = o.order.found
		}
		if o.Engine.Previews() && pacer.Active() && arrivals < myorder.MaxPrefetch/2 {
			prefetch = o.Engine.Prefetch() // the preview then does not delay the claims
		}
		if p.More {
			wait = min(wait, o.cfg.BusyPoll)
		}
		wait = max(wait, p.Pause)
	}
	return ctx.Err()
}
