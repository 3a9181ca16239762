package main

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

const writers = 16

var payload = []byte(strconv.Quote(strings.Repeat("x", 298)))

func newEvent(key string) outrider.Event {
	return outrider.Event{AggregateType: "order", AggregateID: key, Type: "OrderPlaced", Payload: payload}
}

func liveEvent(i int64) outrider.Event { return newEvent("live-" + strconv.FormatInt(i%1000, 10)) }

func (d *database) commit(ctx context.Context, events ...outrider.Event) error {
	tx, err := d.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := d.outbox.Add(ctx, tx, events...); err != nil {
		return err
	}
	return tx.Commit()
}

func backlogKey(i int) string { return "new-" + strconv.Itoa(i) }

// enqueue adds n events with distinct keys.
func (d *database) enqueue(ctx context.Context, n int) error {
	events := make([]outrider.Event, n)
	for i := range events {
		events[i] = newEvent(backlogKey(i))
	}
	for chunk := range slices.Chunk(events, 1000) {
		if err := d.commit(ctx, chunk...); err != nil {
			return err
		}
	}
	return nil
}

// traffic is the result of a window of writes.
type traffic struct {
	rate float64
	p99  float64 // in milliseconds from the scheduled start, so that it includes queueing
}

// write commits events on a fixed schedule. An infinite rate measures the capacity.
func (d *database) write(ctx context.Context, rate float64, window time.Duration, event func(int64) outrider.Event) (traffic, error) {
	var next atomic.Int64
	var group errgroup.Group
	latencies, start := make([][]float64, writers), time.Now()
	for w := range writers {
		group.Go(func() error {
			for {
				i := next.Add(1) - 1
				offset := time.Duration(float64(i) / rate * float64(time.Second))
				if i > 0 && max(offset, time.Since(start)) >= window {
					return nil
				}
				time.Sleep(offset - time.Since(start))
				if err := d.commit(ctx, event(i)); err != nil {
					return err
				}
				latencies[w] = append(latencies[w], millisecondsSince(start.Add(offset)))
			}
		})
	}
	err := group.Wait()
	all := slices.Concat(latencies...)
	return traffic{float64(len(all)) / max(window, time.Since(start)).Seconds(), percentile(all, 99)}, err
}

// withRelay runs a relay until work returns. FAILED events do not block their keys.
func (d *database) withRelay(ctx context.Context, decide func(sink.Message) sink.Result, work func(context.Context) error) error {
	to := memsink.New(memsink.Config{Discard: true, Decide: func(_ context.Context, m sink.Message) sink.Result { return decide(m) }})
	r, err := relay.New(relay.Config{Store: d.store, Logger: silent,
		Destinations: []relay.Destination{{Name: "main", Sink: to, Order: relay.Skip}}})
	if err != nil {
		return err
	}
	return alongside(ctx, r.Run, work)
}

// alongside runs background until work returns. An earlier error of background cancels work.
func alongside(ctx context.Context, background, work func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	ctx, cancel := context.WithCancel(ctx)
	group.Go(func() error {
		if err := background(ctx); ctx.Err() == nil {
			return err
		}
		return nil
	})
	group.Go(func() error {
		defer cancel()
		return work(ctx)
	})
	return group.Wait()
}

func waitFor(ctx context.Context, condition func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if ok, err := condition(); ok || err != nil {
			return err
		}
	}
	return ctx.Err()
}
