package ops

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

const (
	reasonNoMatch = "no matching event has the listed ID"
	reasonNotAnID = "the listed value is not an ID, which is a UUID or an integer here"
)

// countUnmatchedIDs reports the listed IDs that no event has matched, in their order.
func (s *selector) countUnmatchedIDs(ctx context.Context) error {
	var unmatched []string
	for _, id := range s.request.IDs {
		if !s.listed[fold(id)] {
			s.listed[fold(id)], unmatched = true, append(unmatched, id) // a repeated ID counts once
		}
	}
	if len(unmatched) == 0 {
		return nil
	}
	anyText, err := s.hasTextIDs(ctx)
	for _, id := range unmatched {
		reason := reasonNoMatch
		if !anyText && rowIDType(id) == "text" {
			reason = reasonNotAnID
		}
		s.summary.ineligible.add(reason)
		if len(s.unmatched) < store.MaxRows {
			s.unmatched = append(s.unmatched, UnmatchedID{ID: fmt.Sprintf("%.*s", opsdb.MaxName, id), Reason: reason})
		}
	}
	return err
}

// hasTextIDs reports whether an ID can be other text, as in some adopted tables. It
// decides by the table's first rows, and is true if there are none.
func (s *selector) hasTextIDs(ctx context.Context) (bool, error) {
	sample, err := s.ops.queries.scan(withoutMask(ctx), store.ScanParams{})
	for _, e := range sample.Events {
		if rowIDType(e.Row) == "text" || rowIDType(e.EventID) == "text" {
			return true, nil
		}
	}
	return len(sample.Events) == 0, wrap("read a sample of IDs", err)
}
