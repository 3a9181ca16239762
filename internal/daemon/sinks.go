package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/sink"
)

// checkTimeout bounds the look at the destinations at the start.
const checkTimeout = 10 * time.Second

// openSinks makes the sink of each destination, and of its dead letters, and looks whether it can be used,
// all side by side: one that does not answer holds up no other for longer than
// checkTimeout.
//
// A destination that cannot be made from the configuration is an error. One that
// cannot be used as things stand on its server, because that is away, has no such
// topic or lets nobody in, is a warning unless o.Strict: the same may happen while
// the relay runs, is tried again then, and is no reason to stop the others.
// They are returned by name.
func (d *Daemon) openSinks(ctx context.Context, o Options) (map[string]sink.Sink, error) {
	dests := slices.Clone(o.Config.Destinations)
	for _, dest := range o.Config.Destinations {
		if dest.DeadLetter != nil {
			dests = append(dests, deadLetters(dest))
		}
	}
	n := len(dests)
	sinks, broken, unusable := make([]sink.Sink, n), make([]error, n), make([]error, n)
	var wg sync.WaitGroup
	for i, dest := range dests {
		wg.Go(func() {
			log := d.log.With("source", dest.Source, "destination", dest.Name)
			if sinks[i], broken[i] = openSink(dest, o, log); broken[i] == nil {
				unusable[i] = checkSink(ctx, sinks[i])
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
	for i, err := range unusable {
		if err != nil {
			d.log.Warn("destination is unavailable; the relay will keep retrying",
				"source", dests[i].Source, "destination", dests[i].Name,
				"error", d.redact(err.Error()), "hint", outrider.Hint(err))
		}
	}
	return named, nil
}

func openSink(dest config.Destination, o Options, log *slog.Logger) (sink.Sink, error) {
	k, err := newSink(dest, o.Stdout, log)
	if err == nil {
		return k, nil
	}
	err = explain(err)
	if dest.Log != nil && outrider.Hint(err) == "" {
		err = outrider.WithHint(err, "check that the file's directory exists and is writable")
	}
	return nil, err
}

// checkSink looks whether a destination can be used.
func checkSink(ctx context.Context, k sink.Sink) error {
	c, ok := k.(sink.Checker)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err := c.Check(ctx)
	if errors.Is(err, context.DeadlineExceeded) && outrider.Hint(err) == "" {
		err = outrider.WithHint(err, "the destination did not respond in time; check the address and that the server is running")
	}
	return explain(err)
}
