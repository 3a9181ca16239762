package main

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
)

const (
	liveRate        = 200 // events per second
	baselineWindows = 3   // before the redrive, and again after it
)

// receiver counts redriven events, and times live ones from the start of their transactions.
type receiver struct {
	redriven  atomic.Int64
	mu        sync.Mutex
	started   map[string]time.Time
	latencies []float64
}

func (r *receiver) newEvent(i int64) outrider.Event {
	e := liveEvent(i)
	e.ID = outrider.NewID()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started[e.ID] = time.Now()
	return e
}

func (r *receiver) receive(m sink.Message) sink.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	if start, ok := r.started[m.ID]; ok {
		r.latencies = append(r.latencies, millisecondsSince(start))
		delete(r.started, m.ID)
	} else if m.Headers[ops.HeaderReplayID] != "" {
		r.redriven.Add(1)
	}
	return memsink.Deliver
}

// measure returns the p99 of each window of live traffic. It continues while more returns true.
func (r *receiver) measure(ctx context.Context, d *database, window time.Duration, more func(windows int) bool) (p99s []float64, err error) {
	delivered := func() (bool, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.started) > 0 {
			return false, nil
		}
		p99s, r.latencies = append(p99s, percentile(r.latencies, 99)), nil
		return true, nil
	}
	for err == nil && (len(p99s) == 0 || more(len(p99s))) {
		if _, err = d.write(ctx, liveRate, window, r.newEvent); err == nil {
			err = waitFor(ctx, delivered)
		}
	}
	return p99s, err
}

func (b *bench) redrive(ctx context.Context) error {
	d, err := b.rejected(ctx)
	if err != nil {
		return err
	}
	if err := d.consume(ctx); err != nil {
		return err
	}
	r := &receiver{started: map[string]time.Time{}}
	return d.withRelay(ctx, r.receive, func(ctx context.Context) error { return b.measureRedrive(ctx, d, r) })
}

func (b *bench) measureRedrive(ctx context.Context, d *database, r *receiver) error {
	op, err := b.startRedrive(ctx, d)
	if err != nil {
		return err
	}
	baseline := func(windows int) bool { return windows < baselineWindows }
	before, err := r.measure(ctx, d, b.window, baseline)
	if err != nil {
		return err
	}
	result := make(chan error, 1)
	go func() { result <- b.runRedrive(ctx, d, op) }()
	during, err := r.measure(ctx, d, b.window, func(int) bool { return len(result) == 0 })
	if err := cmp.Or(err, <-result); err != nil {
		return err
	}
	after, err := r.measure(ctx, d, b.window, baseline)
	if err != nil {
		return err
	}
	var latencies pairs
	for _, p99 := range during {
		latencies.add(p99, median(append(before, after...)))
	}
	b.compare("live p99 (ms), redrive vs. none", latencies, atMost(2))
	return expect("deliveries of redriven events", r.redriven.Load(), d.events)
}

func (b *bench) startRedrive(ctx context.Context, d *database) (ops.Operation, error) {
	actor, start := ops.Actor{Name: "bench"}, time.Now()
	preview, err := d.service.Preview(ctx, actor, ops.PreviewRequest{Verb: ops.VerbRedrive, All: true})
	if err != nil {
		return ops.Operation{}, err
	}
	op, err := d.service.StartOperation(ctx, actor, ops.StartRequest{Token: preview.Token, Reason: "benchmark", Rate: b.rate})
	b.note("preview and start (s)", time.Since(start).Seconds())
	return op, err
}

func (b *bench) runRedrive(ctx context.Context, d *database, op ops.Operation) error {
	runner, err := ops.NewRunner(d.service, ops.RunnerConfig{})
	if err != nil {
		return err
	}
	start := time.Now()
	if op, err = runner.RunOperation(ctx, op.ID); err != nil {
		return err
	}
	b.compareOnce("events/s, achieved vs. requested", float64(op.Progress.Succeeded)/time.Since(start).Seconds(), b.rate, target{0.95, 1.05})
	return expect("redriven events", op.Progress.Succeeded, d.events)
}
