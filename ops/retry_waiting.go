package ops

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// RetryWaitingRequest selects events that wait for their next attempt.
type RetryWaitingRequest struct {
	// Destination is empty for all destinations.
	Destination string `json:"destination,omitempty"`
	// Class is the class of the events' last error, or empty for all.
	Class string `json:"class,omitempty"`
	// Reason is recorded in the audit log. It is optional.
	Reason string `json:"reason,omitempty"`
}

// RetryWaitingResult is the result of Service.RetryWaiting.
type RetryWaitingResult struct {
	// Changed counts an event once for each destination. It can be positive with an error.
	Changed int `json:"changed"`
	// Audited is false if the ops tables are absent.
	Audited bool `json:"audited"`
	// OtherClasses are those of the waiting events that the request's Class left out.
	OtherClasses []string `json:"other_classes,omitempty"`
}

// RetryWaiting makes the events that wait for a retry due now. It does not select FAILED or
// scheduled events. The selected events would be sent anyway, so no approval is required.
// A task also gets a new attempt budget. Each transaction changes up to store.MaxRows events,
// and commits with an audit entry.
func (s *Service) RetryWaiting(ctx context.Context, by Actor, r RetryWaitingRequest) (result RetryWaitingResult, _ error) {
	if err := checkRequester(by, r.Reason); err != nil {
		return result, errorf(ErrInvalid, "%w", err)
	}
	if err := s.Queries.checkDestination(ctx, r.Destination); err != nil {
		return result, err
	}
	audited, err := s.AuditLog.enabled(ctx)
	if err != nil {
		return result, err
	}
	result.Audited = audited
	waiting := search{queries: s.Queries, params: store.ScanParams{Destination: r.Destination, States: []store.State{store.Waiting}, Limit: store.MaxRows}}
	for !waiting.done {
		events, err := waiting.next(ctx)
		if err != nil {
			return result, err
		}
		selected := result.selectFrom(events, r.Class)
		for _, destination := range slices.Sorted(maps.Keys(selected)) {
			entries := selected[destination]
			p := store.ApplyParams{Action: store.Redrive, Named: true, Destination: destination, Holds: holdsEntries(entries),
				Rows: convertAll(entries, func(e store.Entry) string { return e.Row })}
			changed, err := s.cfg.store.Apply(ctx, p, func(ctx context.Context, tx outrider.Execer, changed []string) error {
				if !result.Audited || len(changed) == 0 {
					return nil
				}
				return s.Append(ctx, tx, by, r.auditRecord(entries, changed))
			})
			if result.Changed += len(changed); err != nil {
				return result, err
			}
		}
	}
	return result, nil
}

// selectFrom returns the events of a class that are not due, by destination.
func (r *RetryWaitingResult) selectFrom(events []store.Scanned, class string) map[string][]store.Entry {
	selected := map[string][]store.Entry{}
	for _, e := range events {
		switch {
		case e.DueIn <= 0:
		case class == "" || class == e.Class:
			selected[e.Destination] = append(selected[e.Destination], e.Entry)
		case e.Class != "" && !slices.Contains(r.OtherClasses, e.Class):
			r.OtherClasses = append(r.OtherClasses, e.Class)
		}
	}
	return selected
}

func (r RetryWaitingRequest) auditRecord(entries []store.Entry, changed []string) AuditRecord {
	record := AuditRecord{Action: "retry.waiting", Outcome: auditDone, Reason: r.Reason, Destination: entries[0].Destination,
		Filter: "state:waiting", Count: int64(len(changed)), Detail: "rows " + strings.Join(changed, ",")}
	if r.Class != "" {
		record.Filter += " " + filter.Term("class", r.Class)
	}
	for _, e := range entries {
		if slices.Contains(changed, e.Row) {
			record.include(e)
		}
	}
	return record
}
