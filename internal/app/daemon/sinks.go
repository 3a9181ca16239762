package daemon

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/sink"
)

// openSinks opens and checks the sinks of all destinations and their dead-letter targets
// concurrently, and returns them by name. A sink that cannot be opened is an error. An unusable
// destination is a warning unless o.Strict, because the relay retries it.
func (d *Daemon) openSinks(ctx context.Context, o Options) (map[string]sink.Sink, error) {
	dests := slices.Clone(o.Config.Destinations)
	for _, dest := range o.Config.Destinations {
		if dest.DeadLetter != nil {
			dests = append(dests, dest.DeadLetters())
		}
	}
	n := len(dests)
	sinks, broken, unusable := make([]sink.Sink, n), make([]error, n), make([]error, n)
	inBackground := func(dest config.Destination) bool { return !o.Strict && drivers.ChecksInBackground(dest) }
	var wg sync.WaitGroup
	for i, dest := range dests {
		wg.Go(func() {
			log := d.log.With("source", dest.Source, "destination", dest.Name)
			if sinks[i], broken[i] = drivers.OpenSink(dest, o.Stdout, log); broken[i] == nil && !inBackground(dest) {
				unusable[i] = drivers.CheckSink(ctx, sinks[i])
			}
		})
	}
	wg.Wait()
	named := map[string]sink.Sink{}
	for i, dest := range dests {
		if k := sinks[i]; k != nil {
			named[dest.Name] = k
			d.cleanups.add("destination "+dest.Name, k.Close)
		}
	}
	for i, dest := range dests {
		err := broken[i]
		if o.Strict && err == nil {
			err = unusable[i]
		}
		if err != nil {
			return nil, outrider.WithHint(&SourceError{dest.Source, fmt.Errorf("destination %s: %w", dest.Name, err)}, outrider.Hint(err))
		}
	}
	if ctx.Err() != nil { // no wonder that nobody has answered
		return nil, ctx.Err()
	}
	for i, dest := range dests {
		if inBackground(dest) {
			d.checkInBackground(ctx, dest, sinks[i])
		} else if unusable[i] != nil {
			d.warnUnavailable(dest, unusable[i])
		}
	}
	return named, nil
}

// checkInBackground starts the check of a sink. The check ends before the sink is closed.
func (d *Daemon) checkInBackground(ctx context.Context, dest config.Destination, s sink.Sink) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var check sync.WaitGroup
	check.Go(func() {
		if err := drivers.CheckSink(ctx, s); err != nil && ctx.Err() == nil {
			d.warnUnavailable(dest, err)
		}
	})
	d.cleanups.add("check of destination "+dest.Name, func(context.Context) error {
		cancel()
		check.Wait()
		return nil
	})
}

func (d *Daemon) warnUnavailable(dest config.Destination, err error) {
	d.log.Warn("destination is unavailable; the relay will keep retrying",
		"source", dest.Source, "destination", dest.Name, "error", d.redact(err.Error()), "hint", outrider.Hint(err))
}
