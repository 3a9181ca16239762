package ops

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/relay"
)

const (
	// A gap is examined at an interval that doubles from minGapPoll to maxGapPoll, and
	// starts again when the relay's lanes change, which shows that an instance has come or gone.
	minGapPoll = time.Second
	maxGapPoll = time.Minute
)

// FollowListeners records the types of listeners, and replays the events that instances without one of
// those types have excluded. Call it before the relay runs, with its Health method. It returns the error
// of CheckListeners, and otherwise continues until stop is called or ctx ends. Unless a deployment has
// changed some types, it queries the database only at the start and when the relay's lanes change.
func (s *Service) FollowListeners(ctx context.Context, listeners []Listener, health func() relay.Health) (stop func(), _ error) {
	if len(listeners) == 0 {
		return func() {}, nil
	}
	f := &listenerFollower{q: s.Queries, listeners: listeners, stalls: stalledGaps{}}
	err := f.start(ctx)
	if errors.Is(err, ErrNoOpsTables) || sqldb.IsTableDenied(err) {
		f.warn(err)
	} else if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { f.run(ctx, health) })
	return func() {
		cancel()
		running.Wait()
	}, nil
}

// listenerFollower keeps the records of one relay's listeners current; see listenerRecord.
type listenerFollower struct {
	q         *Queries
	listeners []Listener
	stalls    stalledGaps
	// warned is the error that was logged last, so that it is not repeated.
	warned string
}

// start records the types before the relay can exclude an event.
func (f *listenerFollower) start(ctx context.Context) error {
	for {
		records, err := f.q.readListenersAtStart(ctx)
		if err == nil {
			err = records.check(f.listeners)
		}
		if err == nil {
			err = f.declare(ctx, records)
		}
		if err == nil {
			f.logMissingTypes(records)
		}
		if !errors.Is(err, errRecordChanged) {
			return err
		}
	}
}

func (f *listenerFollower) declare(ctx context.Context, records listenerRecords) error {
	for _, l := range f.listeners {
		record := records.of(l.Destination)
		first := record.Types == nil
		if !record.declare(l, records.now) {
			continue
		}
		if err := f.q.saveListener(ctx, record); err != nil {
			return err
		}
		if first {
			f.logIgnoredStart(ctx, l)
		}
	}
	return nil
}

// logIgnoredStart warns that the first recording of an existing listener has accepted types that ask for their stored events.
func (f *listenerFollower) logIgnoredStart(ctx context.Context, l Listener) {
	if !slices.ContainsFunc(l.Starts, func(s TypeStart) bool { return s.Earliest && !s.OnlyIfAdded }) {
		return
	}
	if status, err := f.q.cfg.store.InspectLeases(ctx); err == nil && !hasDestination(status, l.Destination) {
		return
	}
	f.q.cfg.Logger.Warn("the listener's types are recorded for the first time, so the events that it has excluded until now are not sent", "destination", l.Destination,
		"hint", "if a recent release has added a type, run: "+previewCommand("replay"+commandOption("destination", l.Destination), "delivery:filtered type:"+strings.Join(l.Types, ",")))
}

func (f *listenerFollower) logMissingTypes(records listenerRecords) {
	for _, l := range f.listeners {
		missing := slices.DeleteFunc(records.of(l.Destination).names(), func(name string) bool { return includesType(l.Types, name) })
		if len(missing) > 0 {
			f.q.cfg.Logger.Warn("this instance lacks types that the listener has had; their events are excluded until an instance with those types starts",
				"destination", l.Destination, "types", missing, "hint", "to see whether there are such events, run: outrider status")
		}
	}
}

func (f *listenerFollower) run(ctx context.Context, health func() relay.Health) {
	var lanes []int
	var due time.Time // zero while nothing remains to be done
	interval := minGapPoll
	for first := true; sleep(ctx, minGapPoll) == nil; first = false {
		current := convertAll(health().Destinations, func(d relay.DestinationHealth) int { return d.Lanes })
		if first || !slices.Equal(current, lanes) {
			lanes, interval = current, minGapPoll
			clear(f.stalls)
		} else if due.IsZero() || time.Now().Before(due) {
			continue
		}
		started := time.Now()
		again, replaying, err := f.update(ctx)
		if ctx.Err() == nil && !errors.Is(err, errRecordChanged) {
			f.warn(err)
		}
		due = time.Time{}
		if again || err != nil {
			pause := interval
			if !replaying { // a search that finds nothing can have read the whole table
				pause = max(interval, 10*time.Since(started))
			}
			due = time.Now().Add(pause)
			interval = min(2*interval, maxGapPoll)
		}
	}
}

// update reports whether one of this instance's types still has a gap, and whether a replay is filling one.
func (f *listenerFollower) update(ctx context.Context) (again, replaying bool, _ error) {
	records, err := f.q.readListeners(ctx)
	if err == nil {
		err = f.declare(ctx, records)
	}
	if err != nil {
		return false, false, err
	}
	for _, l := range f.listeners {
		record := records.of(l.Destination)
		if len(record.gapsOf(l.Types)) > 0 {
			err = errors.Join(err, newCatchUp(f.q, l, record, f.stalls).step(ctx, records.now))
			again = again || len(record.gapsOf(l.Types)) > 0
			replaying = replaying || record.Replay != nil
		}
	}
	return again, replaying, err
}

func (f *listenerFollower) warn(err error) {
	if err == nil {
		f.warned = ""
	} else if err.Error() != f.warned {
		f.warned = err.Error()
		f.q.cfg.Logger.Warn("cannot follow the listeners' types, so events of an added type that are written before its first instance runs stay excluded",
			"error", err, "hint", outrider.Hint(err))
	}
}
