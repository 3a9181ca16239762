package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// recentRows is the number of rows in which checkRecent looks for patterns.
const recentRows = 200

// checkRecent reports events that are in no backlog, but may not have had their effect. It reads
// the latest rows of each destination once.
func (q *Queries) checkRecent(ctx context.Context, s store.Status) (findings []Finding, _ error) {
	if s.Workers || q.cfg.Tasks || s.NeedsRebase {
		return nil, nil
	}
	settings := q.settings(ctx, s)
	for _, d := range s.Destinations {
		match := settings.match(d.Name)
		byType := match != "" && isAboutTypes(match)
		if !byType && !q.cfg.mapped() {
			continue
		}
		page, err := q.scan(ctx, store.ScanParams{Destination: d.Name, ByTime: true, Descending: true, Limit: recentRows})
		if err != nil {
			return findings, err
		}
		if byType {
			findings = append(findings, filteredTypes(d.Name, match, page.Events)...)
		}
		if q.cfg.mapped() {
			findings = slices.Concat(findings, q.finishedElsewhere(ctx, d, page), repeatedIDs(d.Name, page.Events), heldByMinAge(d.Name, page))
		}
	}
	listeners, err := q.readListeners(ctx)
	if err != nil && !errors.Is(err, errNoListenerTable) {
		return findings, err
	}
	excluded, err := q.checkListeners(ctx, s, listeners)
	if err != nil {
		return findings, err
	}
	missed, err := q.checkMatchPeriods(ctx, s, settings, listeners)
	return slices.Concat(findings, excluded, missed), err
}

func withDelivery(events []store.Scanned, d store.Delivery) []store.Scanned {
	return slices.DeleteFunc(slices.Clone(events), func(e store.Scanned) bool { return e.Delivery != d })
}

// finishedElsewhere reports published rows without a delivery record that were created after a relay
// had recorded one. It finds a second publisher that writes no claimed_by.
func (q *Queries) finishedElsewhere(ctx context.Context, d store.DestinationStatus, page store.ScanPage) []Finding {
	sent := withDelivery(page.Events, store.DeliveryConfirmed)
	if len(sent) == 0 || q.cfg.Doctor.ApplicationPublishes || !slices.ContainsFunc(d.Leases, store.LeaseStatus.Held) {
		return nil
	}
	first := slices.MinFunc(sent, func(a, b store.Scanned) int { return a.CreatedAt.Compare(b.CreatedAt) })
	records, _ := deliveryRecords(ctx, q.cfg.store, []store.Entry{first.Entry}) // the scan has just read them
	if len(records) == 0 || len(records[0]) == 0 {
		return nil
	}
	since := slices.MaxFunc(records[0], func(a, b store.DeliveryRecord) int { return a.SettledAt.Compare(b.SettledAt) }).SettledAt
	others := slices.DeleteFunc(withDelivery(page.Events, store.DeliveryNotRecorded), func(e store.Scanned) bool {
		return e.State != store.Published || !e.CreatedAt.After(since) || e.CreatedAt.After(page.Now)
	})
	if !slices.ContainsFunc(others, func(e store.Scanned) bool { return page.Now.Sub(e.CreatedAt) < recentClaim }) {
		return nil
	}
	count := store.Count{N: int64(len(others)), Estimate: page.Next != ""}
	return []Finding{Finding{Code: "published-elsewhere", Destination: d.Name, Since: jsonTime(since),
		Message: rowsText(count, d.Name, false, "was", "were") + " marked as published without a relay's record, probably by another publisher"}.
		remedy("stop that publisher, and replay the events that the receiver lacks",
			previewCommand("replay"+commandOption("destination", d.Name), "state:published delivery:not_recorded created:"+since.UTC().Format(time.RFC3339Nano)+".."))}
}

// repeatedIDs reports different events that have one ID.
func repeatedIDs(destination string, events []store.Scanned) []Finding {
	seen := map[string]store.Scanned{}
	for _, e := range events {
		if other, ok := seen[e.EventID]; ok && e.EventID != "" && (other.Type != e.Type || other.Key != e.Key) {
			return []Finding{Finding{Code: "ids-repeated", Destination: destination,
				Message: fmt.Sprintf("rows %s and %s are different events with one ID, so consumers can drop one as a duplicate", e.Row, other.Row)}.
				remedy("make the application's event IDs unique, and enqueue the dropped events again; to see the rows", rowCommand("show", e.EventID))}
		}
		seen[e.EventID] = e
	}
	return nil
}

// heldByMinAge reports events that the application has not sent itself, and that a relay may not send
// yet. They count as scheduled, so they exceed no SLA.
func heldByMinAge(destination string, page store.ScanPage) []Finding {
	held := slices.DeleteFunc(slices.Clone(page.Events), func(e store.Scanned) bool {
		return e.Reason != store.ReasonMinAge || page.Now.Sub(e.CreatedAt) < unexplainedAge
	})
	if len(held) == 0 {
		return nil
	}
	oldest := slices.MinFunc(held, func(a, b store.Scanned) int { return a.CreatedAt.Compare(b.CreatedAt) })
	limit := "min_age: " + words.Duration((page.Now.Sub(oldest.CreatedAt) + oldest.DueIn).Round(time.Second))
	count := store.Count{N: int64(len(held)), Estimate: page.Next != ""}
	return []Finding{Finding{Code: "events-young", Destination: destination, Limit: limit, Since: jsonTime(oldest.CreatedAt),
		Message: rowsText(count, destination, false, "waits", "wait") + " on " + limit}.
		remedy("if the application should send them itself, repair that; otherwise lower min_age; to see them",
			"outrider list"+commandOption("where", "state:scheduled "+FilterTerm("destination", destination)))}
}
