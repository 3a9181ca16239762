package ops

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/relay"
)

const (
	// matchPoll is the interval of checks while matches differ, and after an error.
	matchPoll = 5 * time.Second
	// matchLead starts a period early, because a new release can write events before its relay runs.
	matchLead = 30 * time.Second
)

// RecordMatches records the periods in which other relays report another match than settings, and
// the events that were excluded as a result. Call it before the relay runs, with its Health method.
// It continues until stop is called or ctx ends, and logs its errors. While the matches agree, it
// queries the database only at the start and when the relay's lanes change.
func (s *Service) RecordMatches(ctx context.Context, settings []DeliverySettings, health func() relay.Health) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	r := &matchRecorder{q: s.Queries, settings: settings}
	first, done := context.WithTimeout(ctx, matchPoll) // a locked table must not keep the relay from starting
	defer done()
	again := r.check(first, false) // a reload stops the previous relay as soon as this one runs
	var running sync.WaitGroup
	running.Go(func() {
		var lanes []int
		for checked := time.Now(); sleep(ctx, time.Second) == nil; {
			current := convertAll(health().Destinations, func(d relay.DestinationHealth) int { return d.Lanes })
			if !slices.Equal(current, lanes) || again && time.Since(checked) >= matchPoll {
				again = r.check(ctx, true)
				lanes, checked = current, time.Now()
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

type matchRecorder struct {
	q        *Queries
	settings []DeliverySettings
	warned   bool
}

// check reports whether another check is needed.
func (r *matchRecorder) check(ctx context.Context, mayClose bool) bool {
	open, err := r.update(ctx, mayClose)
	if periodsUnavailable(err) || errors.Is(ctx.Err(), context.Canceled) {
		return false
	}
	if err != nil && !r.warned {
		r.q.cfg.Logger.Warn("cannot record whether relays have different matches; delivery is not affected", "error", err)
	}
	r.warned = err != nil
	return open || err != nil
}

// periodsUnavailable recognizes the absence of the ops tables and of their privileges, which are optional.
func periodsUnavailable(err error) bool {
	return errors.Is(err, ErrNoOpsTables) || sqldb.IsTableDenied(err)
}

// update opens, extends or closes the period of each destination. Any relay can close one.
func (r *matchRecorder) update(ctx context.Context, mayClose bool) (open bool, _ error) {
	periods, err := r.q.matchPeriods(ctx)
	if err != nil {
		return false, err
	}
	reported, err := r.q.reportedMatches(ctx)
	if err != nil {
		return false, err
	}
	for _, own := range r.settings {
		p := matchPeriod{Destination: own.Destination}
		i := slices.IndexFunc(periods, func(p matchPeriod) bool { return p.Destination == own.Destination && p.open() })
		if i >= 0 {
			p = periods[i]
		}
		switch running := distinctMatches(reported[own.Destination], own.Match); {
		case len(running) > 1, i >= 0 && !mayClose:
			open = true
			err = errors.Join(err, r.extend(ctx, p, running))
		case i >= 0:
			err = errors.Join(err, r.close(ctx, p, own.Match))
		}
	}
	return open, err
}

// reportedMatches returns the matches of the running relays, by destination.
func (q *Queries) reportedMatches(ctx context.Context) (map[string][]string, error) {
	reports, err := q.service.table().Reports(ctx)
	matches := map[string][]string{}
	for _, report := range reports {
		for _, s := range report.Settings {
			matches[s.Destination] = append(matches[s.Destination], s.Match)
		}
	}
	return matches, err
}

func distinctMatches(matches []string, more ...string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(matches, more))))
}

func (r *matchRecorder) extend(ctx context.Context, p matchPeriod, running []string) error {
	all := distinctMatches(p.Matches, running...)
	if slices.Equal(all, p.Matches) {
		return nil
	}
	now, err := r.q.db.Clock(ctx)
	if err != nil {
		return err
	}
	if p.Since.IsZero() {
		p.Since = now.Add(-matchLead)
	}
	p.Matches = all
	return r.q.saveMatchPeriod(ctx, p, now)
}

func (r *matchRecorder) close(ctx context.Context, p matchPeriod, final string) (err error) {
	p.Final = final
	if p.Until, err = r.q.db.Clock(ctx); err != nil {
		return err
	}
	if p.Missed, err = r.q.findMissed(ctx, p, false); err != nil {
		return err
	}
	if slices.ContainsFunc(p.Missed.Listed, func(e missedEvent) bool { return e.Wanted }) {
		r.q.cfg.Logger.Warn("a relay with another match has excluded events that this match selects", "destination", p.Destination,
			"hint", "for the command that replays them, run: outrider status")
	}
	reported, err := r.q.reportedMatches(ctx)
	if err != nil {
		return err
	}
	if len(distinctMatches(reported[p.Destination], final)) > 1 {
		return errors.New("the matches changed again during the search, which will be repeated")
	}
	return r.q.saveMatchPeriod(ctx, p, p.Until)
}
