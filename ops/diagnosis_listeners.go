package ops

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// checkListeners reports the events that listeners have excluded because an instance lacked their type.
// It reads one page of events for each gap; see listenerRecord.
func (q *Queries) checkListeners(ctx context.Context, s store.Status, records listenerRecords) (findings []Finding, _ error) {
	for _, d := range s.Destinations {
		record := records.of(d.Name)
		if q.isUnfinished(ctx, record.Replay) {
			continue // the operation has its own findings
		}
		for _, group := range record.gapsOf([]string{everyType}) {
			gap := record.Types[group[0]].Gap
			missed, err := q.findMissed(ctx, matchPeriod{Destination: d.Name, Matches: []string{record.term(group)}, Since: gap.Since}, true)
			if err != nil {
				return findings, err
			}
			unhandled := records.now.Sub(gap.Handled) > 2*maxGapPoll
			if len(missed.Listed) > 0 || missed.Partial && unhandled {
				findings = append(findings, q.typeExcluded(d.Name, group, *gap, missed))
			}
		}
	}
	return findings, nil
}

func (q *Queries) isUnfinished(ctx context.Context, replay *gapReplay) bool {
	if replay == nil {
		return false
	}
	op, err := readOperation(ctx, q.db, q.cfg.Table, replay.Operation)
	return err == nil && !op.StartedAt.IsZero() && !op.state().Finished()
}

// cover reports whether a period of different matches is a deployment that changes only the types of a
// recorded listener. The listener's gaps then account for its excluded events, so no operator has to.
func (r listenerRecords) cover(p matchPeriod) bool {
	recorded := false
	for _, t := range r.of(p.Destination).Types {
		recorded = recorded || t.Added.Before(p.Since.Add(matchLead))
	}
	otherTerms := convertAll(p.Matches, func(match string) string {
		return strings.Join(slices.DeleteFunc(strings.Fields(match), func(term string) bool { return strings.HasPrefix(term, "type:") }), " ")
	})
	return recorded && len(distinctMatches(otherTerms)) == 1
}

func (q *Queries) typeExcluded(destination string, types []string, gap typeGap, missed missedEvents) Finding {
	subject := "events of " + destination + " may have been"
	if n := len(missed.Listed); n > 0 {
		subject = rowsText(store.Count{N: int64(n), Estimate: missed.Partial}, destination, false, "was", "were")
	}
	deadline := gap.Handled.Add(typeMemory).UTC().Format(time.DateTime) + " UTC"
	fix := "an instance that has the type sends them, if it runs before " + deadline + "; if you have removed the type on purpose, this notice ends then"
	if q.deletesWithin(typeMemory) {
		fix = "an instance that has the type sends them, if it runs before cleanup deletes them; if you have removed the type on purpose, this notice ends by " + deadline
	}
	return Finding{Code: "type-excluded", Destination: destination, Since: jsonTime(gap.Since),
		Message: subject + " excluded while the listener lacked the type " + strings.Join(types, " or "),
		Fix:     fix}
}
