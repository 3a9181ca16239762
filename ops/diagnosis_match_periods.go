package ops

import (
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// maxCheckedPeriods limits the periods whose events one diagnosis reads.
const maxCheckedPeriods = 5

// checkMatchPeriods reports the events that were excluded while relays had different matches.
func (q *Queries) checkMatchPeriods(ctx context.Context, s store.Status, settings settingsInUse, listeners listenerRecords) (findings []Finding, _ error) {
	periods, err := q.matchPeriods(ctx)
	if periodsUnavailable(err) {
		return nil, nil
	}
	periods = slices.DeleteFunc(periods, func(p matchPeriod) bool {
		retired := !slices.ContainsFunc(s.Destinations, func(d store.DestinationStatus) bool { return d.Name == p.Destination })
		return retired || listeners.cover(p) || !p.open() && len(p.Missed.Listed) == 0 && !p.Missed.Deleted
	})
	for i, p := range slices.Backward(periods) {
		if i < len(periods)-maxCheckedPeriods {
			findings = append(findings, p.uncounted())
			continue
		}
		found, err := q.checkMatchPeriod(ctx, p, p.currentMatches(settings))
		if err != nil {
			return findings, err
		}
		findings = append(findings, found...)
	}
	return findings, err
}

// currentMatches has several elements during a deployment.
func (p matchPeriod) currentMatches(settings settingsInUse) []string {
	if known := settings.of(p.Destination, ""); len(known) > 0 {
		return distinctMatches(convertAll(known, func(s processSettings) string { return s.Match }))
	}
	if p.open() {
		return p.Matches
	}
	return []string{p.Final}
}

func (q *Queries) checkMatchPeriod(ctx context.Context, p matchPeriod, matches []string) (findings []Finding, err error) {
	if p.open() {
		if p.Missed, err = q.findMissed(ctx, p, true); err != nil {
			return nil, err
		}
	}
	stored, deleted, err := q.rereadMissed(ctx, p)
	if err != nil {
		return nil, err
	}
	for _, match := range matches {
		missed := missedBy(match)
		if n := len(slices.DeleteFunc(slices.Clone(stored), func(e store.Scanned) bool { return !missed(e) })); n > 0 {
			findings = append(findings, p.missed(n, "; the current match selects them").
				remedy("once all relays have the new match, replay them, but they will arrive after newer events of their keys", p.replayCommand(ctx, match)))
		}
	}
	switch {
	case deleted > 0:
		f := p.missed(deleted, ", and later deleted or erased")
		f.Fix = "enqueue them again, or use outrider replay --from-archive; they will arrive after newer events of their keys"
		findings = append(findings, f)
	case p.Missed.Deleted:
		f := p.differed("any events that this excluded may already be deleted")
		f.Fix = "if the application wrote newly selected events then, enqueue those that the receiver lacks"
		findings = append(findings, f)
	case p.open() && p.Missed.Partial && len(findings) == 0:
		findings = append(findings, p.uncounted())
	}
	return findings, nil
}

// rereadMissed returns the listed events that are still stored, and counts the wanted ones that were deleted without a replay.
func (q *Queries) rereadMissed(ctx context.Context, p matchPeriod) (stored []store.Scanned, deleted int, _ error) {
	rows := convertAll(p.Missed.Listed, func(e missedEvent) string { return e.Row })
	s := search{queries: q, params: store.ScanParams{Destination: p.Destination, Rows: rows, Limit: store.MaxRows, Content: store.WithHeaders}, done: len(rows) == 0}
	for !s.done {
		events, err := s.next(ctx)
		if err != nil {
			return nil, 0, err
		}
		stored = append(stored, slices.DeleteFunc(events, func(e store.Scanned) bool { return e.Erased })...)
	}
	var absent []string
	for _, m := range p.Missed.Listed {
		if m.Wanted && !slices.ContainsFunc(stored, func(e store.Scanned) bool { return e.Row == m.Row }) {
			absent = append(absent, m.ID)
		}
	}
	if len(absent) == 0 {
		return stored, 0, nil
	}
	released, err := q.releases(ctx, absent)
	absent = slices.DeleteFunc(absent, func(id string) bool {
		return slices.ContainsFunc(released[deliveryID{p.Destination, opsdb.ItemEventID(id)}], func(r release) bool { return r.State == opsdb.ItemSucceeded })
	})
	return stored, len(absent), err
}

// replayCommand repeats the match if it can, because a command without the configuration does not know it.
func (p matchPeriod) replayCommand(ctx context.Context, match string) string {
	where := p.Missed.where()
	if f, err := filter.Parse(match); err == nil && maskOf(ctx).checkFilter(f) == nil {
		where = strings.TrimSpace(where + " " + match)
	}
	return previewCommand("replay"+commandOption("destination", p.Destination), where)
}

func (p matchPeriod) missed(n int, detail string) Finding {
	count := store.Count{N: int64(n), Estimate: p.Missed.Partial}
	return Finding{Code: "events-missed", Destination: p.Destination, Since: jsonTime(p.Since),
		Message: rowsText(count, p.Destination, false, "was", "were") + " excluded while relays had different matches" + detail}
}

func (p matchPeriod) differed(detail string) Finding {
	return Finding{Code: "matches-differed", Destination: p.Destination, Since: jsonTime(p.Since),
		Message: "the matches of " + p.Destination + " began to differ " + words.Relative(p.Since) + ", and " + detail}
}

func (p matchPeriod) uncounted() Finding {
	if p.open() {
		p.Missed = missedEvents{} // its bounds are those of one page
	}
	return p.differed("its excluded events are not counted").remedy("replay any that are needed, but they will arrive after newer events of their keys",
		previewCommand("replay"+commandOption("destination", p.Destination), p.Missed.where()))
}
