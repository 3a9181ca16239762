package ops

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// catchUpEvents limits one replay. The next one continues with the events that are still excluded.
const catchUpEvents = 100_000

// catchUpActor appears in the audit log and the list of operations.
var catchUpActor = Actor{Name: "outrider"}

// catchUp sends the events in the gaps of one listener's types.
//
// It uses an ordinary replay, which keeps the order of each key's excluded events, survives crashes,
// follows the approval policy, and can be paused or canceled by an operator. Nobody watches this one,
// so it never pauses by itself. An old instance can exclude a replayed event again, so the gap only
// shrinks after a search has found nothing. All instances with the type take part, and the version
// of the record lets only one of them start each replay.
type catchUp struct {
	q        *Queries
	ops      *Operations
	listener Listener
	record   *storedListener
	stalls   stalledGaps
}

// stalledGaps has the gaps whose remaining events all wait for FAILED ones, with the keys of those.
//
// Only an operator can resolve a FAILED event, which can take days, and a search can read the whole
// table. A gap is therefore not searched again until these keys change, or an instance comes or goes.
type stalledGaps map[gapName]blockedKeys

type gapName struct{ destination, term string }

// has reports whether a gap has stalled at exactly these keys.
func (s stalledGaps) has(gap gapName, failed blockedKeys) bool {
	return len(failed) > 0 && maps.EqualFunc(s[gap], failed, func(a, b store.Entry) bool { return a.Row == b.Row })
}

func newCatchUp(q *Queries, l Listener, record *storedListener, stalls stalledGaps) catchUp {
	operations := &Operations{cfg: q.cfg, db: q.db, queries: q, audit: q.service.AuditLog}
	operations.cfg.Matches = map[string]func(*outrider.Record) bool{l.Destination: l.Match.Match}
	return catchUp{q: q, ops: operations, listener: l, record: record, stalls: stalls}
}

// step does what is possible without waiting for a replay, and saves the record.
func (c catchUp) step(ctx context.Context, now time.Time) error {
	c.record.handled(c.listener.Types, now)
	err := c.followReplay(ctx, now)
	for _, group := range c.record.gapsOf(c.listener.Types) {
		if err == nil && c.record.Replay == nil {
			err = c.examine(ctx, group, now)
		}
	}
	return errors.Join(err, c.q.saveListener(ctx, c.record))
}

// followReplay starts the recorded replay if it is only previewed, and forgets it once it has ended.
func (c catchUp) followReplay(ctx context.Context, now time.Time) error {
	replay := c.record.Replay
	if replay == nil {
		return nil
	}
	op, err := c.ops.StartOperation(ctx, catchUpActor, StartRequest{
		Token: replay.Operation, Canary: -1, MaxFailureShare: 1, catchUp: true,
		Reason: "the listener " + c.listener.Destination + " has missed events of its types",
	})
	switch {
	case errors.Is(err, ErrConflict): // an operator's operation comes first
	case errors.Is(err, ErrNotFound), errors.Is(err, ErrRefused): // the preview is outdated
		c.record.Replay = nil
	case err != nil:
		return err
	case op.State == OperationCanceled: // an operator does not want these events
		c.record.advance(replay.Types, now.Add(exclusionLead), false)
		c.record.Replay = nil
	case op.State.Finished():
		c.record.Replay = nil
	}
	return nil
}

// examine replays the excluded events of a group of types, or else shrinks or closes their gap.
func (c catchUp) examine(ctx context.Context, group []string, now time.Time) error {
	alone, err := c.othersHaveTheSameTypes(ctx)
	if err != nil {
		return err
	}
	failed, err := c.failedKeys(ctx)
	if err != nil {
		return err
	}
	gap := gapName{c.listener.Destination, c.record.term(group)}
	if alone && c.stalls.has(gap, failed) {
		return nil
	}
	delete(c.stalls, gap)
	preview, err := c.preview(ctx, group, failed)
	omits := func(reason string) bool {
		return slices.ContainsFunc(preview.Ineligible, func(t Tally) bool { return t.Name == reason })
	}
	switch {
	case err != nil:
		return err
	case preview.Token != "":
		return c.replay(ctx, group, preview, now)
	case omits(reasonBehindWaiting):
		return nil // they follow once their keys are no longer blocked
	case omits(reasonBehindFailed):
		if alone {
			c.stalls[gap] = failed
		}
		return nil
	case alone:
		if alone, err = c.othersHaveTheSameTypes(ctx); err != nil { // the search can have taken long
			return err
		}
	}
	c.record.advance(group, now, alone)
	return nil
}

func (c catchUp) othersHaveTheSameTypes(ctx context.Context) (bool, error) {
	reported, err := c.q.reportedMatches(ctx)
	return len(distinctMatches(reported[c.listener.Destination], c.listener.Match.String())) == 1, err
}

func (c catchUp) preview(ctx context.Context, group []string, failed blockedKeys) (Preview, error) {
	where, term := "state:excluded", c.record.term(group)
	if since := c.record.Types[group[0]].Gap.Since; !since.IsZero() {
		match := strings.TrimSpace(c.listener.Match.String() + " " + term)
		missed, err := c.q.findMissed(ctx, matchPeriod{Destination: c.listener.Destination, Matches: []string{match}, Since: since}, false)
		if err != nil || len(missed.Listed) == 0 {
			return Preview{}, err
		}
		where = missed.where()
	}
	return c.ops.Preview(ctx, catchUpActor, PreviewRequest{
		Verb: VerbReplay, Destination: c.listener.Destination, Where: where + " " + term, limit: catchUpEvents, blocked: failed,
	})
}

// failedKeys returns the keys whose excluded events must not overtake a FAILED one.
func (c catchUp) failedKeys(ctx context.Context) (blockedKeys, error) {
	keys := blockedKeys{}
	if c.listener.SkipsFailures {
		return keys, nil
	}
	failed, err := parseFilter("state:failed " + FilterTerm("destination", c.listener.Destination))
	if err != nil {
		return nil, err
	}
	for e, err := range c.q.matches(ctx, failed, store.EntryOnly) {
		if err != nil {
			return nil, wrap("read the failed events", err)
		}
		e.Unordered = false // a replayed event is outside its key's order
		keys[orderingKeyHash(e.Entry)] = e.Entry
	}
	delete(keys, 0)
	return keys, nil
}

func (c catchUp) replay(ctx context.Context, group []string, p Preview, now time.Time) error {
	c.record.Replay = &gapReplay{Operation: p.Token, Types: group}
	if err := c.q.saveListener(ctx, c.record); err != nil {
		return err
	}
	c.q.cfg.Logger.Info("replaying the events that the listener has missed; they can arrive after newer events of their keys",
		"destination", c.listener.Destination, "types", group, "events", p.Events, "operation", p.Token, "needs_approval", p.NeedsApproval)
	return c.followReplay(ctx, now)
}
