package ops

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/store"
)

// missedEvents are the excluded events of a period that one of its matches selects.
type missedEvents struct {
	// Listed has up to recentRows of each type, and store.MaxRows in all. Partial reports that there can be more.
	Listed  []missedEvent `json:"listed,omitempty"`
	Partial bool          `json:"partial,omitempty"`
	// Deleted reports that rows may have been deleted before the search.
	Deleted bool `json:"deleted,omitempty"`
	// The bounds include the events that are not listed.
	FromRow string    `json:"from_row,omitempty"`
	ToRow   string    `json:"to_row,omitempty"`
	Oldest  time.Time `json:"oldest,omitzero"`
}

type missedEvent struct {
	Row string `json:"row"`
	ID  string `json:"id"`
	// Wanted reports that matchPeriod.Final selects the event, which cannot be determined after its deletion.
	Wanted bool `json:"wanted,omitempty"`
}

// missedBy returns a test for the events that were filtered out although one of the matches selects them.
func missedBy(texts ...string) func(store.Scanned) bool {
	matches := convertAll(texts, func(text string) route.Match {
		m, _ := route.ParseMatch(text) // the syntax of a later release selects every event
		return m
	})
	return func(e store.Scanned) bool {
		return e.Reason == store.ReasonNotMatched && e.Record != nil && slices.ContainsFunc(matches, func(m route.Match) bool { return m.Match(e.Record) })
	}
}

// findMissed reads pages from the newest event, until one has only events that were finished before the
// period. Creation times would not do, because relays also work on a backlog. A quick search reads one page.
func (q *Queries) findMissed(ctx context.Context, p matchPeriod, quick bool) (m missedEvents, _ error) {
	type kind struct {
		eventType string
		wanted    bool
	}
	missed, wanted, counts := missedBy(p.Matches...), missedBy(p.Final), map[kind]int{}
	params := store.ScanParams{Destination: p.Destination, ByTime: true, Descending: true, Limit: store.MaxRows, Content: store.WithHeaders}
	for {
		started := time.Now()
		page, err := q.scan(ctx, params)
		if err != nil {
			return m, err
		}
		events, err := q.activeSince(ctx, page.Events, p.Since)
		if err != nil {
			return m, err
		}
		for _, e := range events {
			if missed(e) {
				k := kind{e.Type, wanted(e)}
				counts[k]++
				m.add(e, k.wanted, counts[k] <= recentRows)
			}
		}
		done := page.Next == "" || len(events) == 0 && len(page.Events) > 0 && !page.NotByTime
		if done || quick {
			m.Partial = m.Partial || !done
			m.Deleted = q.deletesWithin(page.Now.Sub(p.Since))
			return m, nil
		}
		params.After = page.Next
		if err := sleep(ctx, 4*time.Since(started)); err != nil { // leave most of the time to delivery
			return m, err
		}
	}
}

// activeSince returns the events that are still due, or that a relay has settled since a time.
func (q *Queries) activeSince(ctx context.Context, events []store.Scanned, since time.Time) (active []store.Scanned, _ error) {
	records, err := deliveryRecords(ctx, q.cfg.store, convertAll(events, func(e store.Scanned) store.Entry { return e.Entry }))
	for i, list := range records {
		due := events[i].State == store.Pending || events[i].State == store.InHand
		if due || events[i].CreatedAt.After(since) && len(list) == 0 || len(list) > 0 && list[len(list)-1].SettledAt.After(since) {
			active = append(active, events[i])
		}
	}
	return active, err
}

func (q *Queries) deletesWithin(age time.Duration) bool {
	policy := q.cfg.Retention
	return q.cfg.Doctor.DeletesDelivered || policy != nil && policy.Published > 0 && policy.Published < age
}

func (m *missedEvents) add(e store.Scanned, wanted, list bool) {
	if m.FromRow == "" || filter.CompareRows(e.Row, m.FromRow) < 0 {
		m.FromRow = e.Row
	}
	if m.ToRow == "" || filter.CompareRows(e.Row, m.ToRow) > 0 {
		m.ToRow = e.Row
	}
	if m.Oldest.IsZero() || e.CreatedAt.Before(m.Oldest) {
		m.Oldest = e.CreatedAt
	}
	if list && len(m.Listed) < store.MaxRows {
		m.Listed = append(m.Listed, missedEvent{e.Row, e.EventID, wanted})
	} else {
		m.Partial = true
	}
}

// where returns a filter that includes the events.
func (m *missedEvents) where() string {
	switch {
	case rowIDType(m.FromRow) == "integer" && rowIDType(m.ToRow) == "integer":
		return "state:excluded row:" + m.FromRow + ".." + m.ToRow
	case !m.Oldest.IsZero():
		return "state:excluded since:" + m.Oldest.UTC().Format(time.RFC3339)
	}
	return "delivery:filtered"
}
