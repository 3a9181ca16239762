package ops

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// checkListeners reports the events that listeners have excluded because an instance lacked their type.
// It reads one page of events for each gap; see listenerRecord.
func (q *Queries) checkListeners(ctx context.Context, s store.Status) (findings []Finding, _ error) {
	records, err := q.readListeners(ctx)
	if errors.Is(err, errNoListenerTable) {
		return nil, nil
	}
	for _, d := range s.Destinations {
		record := records.of(d.Name)
		if record.Replay != nil {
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
				findings = append(findings, typeExcluded(d.Name, group, *gap, missed))
			}
		}
	}
	return findings, err
}

func typeExcluded(destination string, types []string, gap typeGap, missed missedEvents) Finding {
	subject := "events of " + destination + " may have been"
	if n := len(missed.Listed); n > 0 {
		subject = rowsText(store.Count{N: int64(n), Estimate: missed.Partial}, destination, false, "was", "were")
	}
	return Finding{Code: "type-excluded", Destination: destination, Since: jsonTime(gap.Since),
		Message: subject + " excluded while the listener lacked the type " + strings.Join(types, " or "),
		Fix: "an instance that has the type sends them, if it runs before " + gap.Handled.Add(typeMemory).UTC().Format(time.DateTime) +
			" UTC; if you have removed the type on purpose, this notice ends then"}
}
