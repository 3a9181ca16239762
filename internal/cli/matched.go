package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/store"
)

// notMatched is the reason of an event that is EXCLUDED because
// its destination's match does not pick it. No store keeps that: a relay passes
// over such events as over those that arrived. So the match of the
// configuration is asked again, which may have been changed meanwhile.
const notMatched = "not matched"

// matches are a source's destinations, each with its match. Empty without a file.
type matches map[string]config.Destination

// matches are known once the source has been opened.
func (s *selection) matches(a *app) matches {
	out := matches{}
	if s.File == "" || a.config == nil {
		return out
	}
	for _, d := range a.config.Destinations {
		if s.Source == "" || s.Source == d.Source {
			out[d.Name] = d
		}
	}
	return out
}

// mark makes unmatched entries EXCLUDED. rec is their event; nil: they are
// of a list, and hold less of it.
func (m matches) mark(entries []store.Entry, rec *outrider.Record) []store.Entry {
	for i := range entries {
		e := &entries[i]
		d, ok := m[e.Destination]
		if !ok || e.State != store.Published || e.Reason != "" {
			continue
		}
		r := rec
		if r == nil {
			if needsMore(d) {
				continue
			}
			r = &outrider.Record{Event: outrider.Event{
				ID: e.EventID, Type: e.Type, AggregateType: e.AggregateType, AggregateID: e.AggregateID,
				Key: e.Key, Unordered: e.Unordered,
			}}
		}
		if !d.Match.Match(r) {
			e.State, e.Reason = store.Excluded, notMatched
		}
	}
	return entries
}

// matchingInspector lists unmatched events as EXCLUDED.
type matchingInspector struct {
	store.Inspector
	matches matches
}

func (i matchingInspector) List(ctx context.Context, p store.ListParams) (store.Page, error) {
	want := p.State
	if want == store.Excluded {
		p.State = store.Unchanged // the store reports unmatched events as published
	}
	for _, d := range i.matches {
		if needsMore(d) {
			p.Limit = min(p.Limit, 50) // each entry takes a query
		}
	}
	page, err := i.Inspector.List(ctx, p)
	if err != nil {
		return page, err
	}
	for n, e := range i.matches.mark(page.Entries, nil) {
		if d, ok := i.matches[e.Destination]; !ok || e.State != store.Published || !needsMore(d) {
			continue
		}
		events, err := i.Show(ctx, e.Row)
		if err != nil {
			return page, err
		}
		for _, event := range events {
			if event.Record.Row == e.Row && !event.Gone {
				i.matches.mark(page.Entries[n:n+1], &event.Record)
			}
		}
	}
	if want == store.Published || want == store.Excluded {
		page.Entries = slices.DeleteFunc(page.Entries, func(e store.Entry) bool { return e.State != want })
	}
	return page, nil
}

// needsMore says whether a match looks at what a list's entries do not hold. It
// is too careful with one that has such words in a value.
func needsMore(d config.Destination) bool {
	text := d.Match.String()
	return strings.Contains(text, "header.") || strings.Contains(text, "content_type")
}
