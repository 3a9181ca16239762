package ops

import (
	"cmp"
	"slices"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

const (
	previewSamples = 5
	// maxTallies bounds the groups of a field that can have any number of values.
	maxTallies = 100
)

// selectionSummary accumulates a Selection.
type selectionSummary struct {
	Selection
	ineligible, destinations, types, classes, deliveries, verdicts, warnings tallies
	first                                                                    []store.Scanned
}

func (s *selectionSummary) add(e store.Scanned) {
	s.Events++
	s.destinations.add(e.Destination)
	s.types.addBounded(e.Type)
	if e.Class != "" {
		s.classes.addBounded(e.Class)
	}
	if e.Delivery != "" {
		s.deliveries.add(string(e.Delivery))
	}
	if s.Events == 1 || filter.CompareRows(e.Row, s.FromRow) < 0 {
		s.FromRow = e.Row
	}
	if s.Events == 1 || filter.CompareRows(e.Row, s.ToRow) > 0 {
		s.ToRow = e.Row
	}
	if s.Oldest.IsZero() || !e.CreatedAt.IsZero() && e.CreatedAt.Before(s.Oldest) {
		s.Oldest = e.CreatedAt.UTC()
	}
	if e.CreatedAt.After(s.Newest) {
		s.Newest = e.CreatedAt.UTC()
	}
	if len(s.first) < previewSamples {
		s.first = append(s.first, e)
	}
}

func (s *selectionSummary) addVerdict(r Resend) {
	s.verdicts.add(r.Verdict)
	if r.Delivered != "no" || r.ReroutedTo != "" {
		s.warnings.addBounded(r.Text)
	}
}

func (s *selectionSummary) result() Selection {
	r := s.Selection
	r.Ineligible, r.ByDestination, r.ByType, r.ByClass = s.ineligible.sorted(), s.destinations.sorted(), s.types.sorted(), s.classes.sorted()
	r.ByDelivery, r.ByVerdict, r.Warnings = s.deliveries.sorted(), s.verdicts.sorted(), s.warnings.sorted()
	return r
}

// tallies counts events by name. The zero value is empty.
type tallies struct{ counts map[string]int64 }

func (t *tallies) add(name string) { t.addCount(name, 1) }

func (t *tallies) addCount(name string, n int64) {
	if t.counts == nil {
		t.counts = map[string]int64{}
	}
	t.counts[name] += n
}

func (t *tallies) addBounded(name string) {
	if t.counts[name] == 0 && len(t.counts) >= maxTallies {
		name = "(other)"
	}
	t.add(name)
}

func (t *tallies) sorted() []Tally {
	var list []Tally
	for name, n := range t.counts {
		list = append(list, Tally{name, n})
	}
	slices.SortFunc(list, func(a, b Tally) int { return cmp.Or(cmp.Compare(b.Events, a.Events), cmp.Compare(a.Name, b.Name)) })
	return list
}
