package rowstore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// notesHideReuse reports that a row with a reused ID counts as delivered, and that only its event
// ID shows the difference. No claim reads such a row, so maintenance and doctor look for it.
func (e *events) notesHideReuse() bool {
	return e.Delivered == byNote && e.made1("") == `0` && e.id.class == integer && e.EventID != "" && e.EventID != e.ID
}

// storedIdentity is like identity, for a table of which notesHideReuse is true.
func (e *events) storedIdentity(r *row) (id, hash int64, ok bool) {
	if r.storedID == "" {
		return e.identity(r)
	}
	id, ok = e.idOf(r.at).(int64)
	return id, hashText(r.storedID), ok
}

// diagnoseReuse reports one of the first rows that counts as delivered but has another event ID.
func (s *Store) diagnoseReuse(ctx context.Context) (found []store.Finding, err error) {
	e := s.events
	if !e.notesHideReuse() {
		return nil, nil
	}
	var known firstRows
	var rows map[string]*row
	err = s.aside.reading(ctx, func(t *tx) (err error) {
		var number int64
		if err := t.row([]any{&number}, `select coalesce(max(number), 0) from {sources} where source = ?`, e.source); err != nil {
			return err
		}
		if known, err = e.loadFirstRows(t, number); err != nil {
			return err
		}
		var ids []any
		for id := range known {
			ids = append(ids, id)
		}
		rows, err = scanner{events: e}.readFingerprints(t, ids, `not (`+e.unnoted()+`)`, nil, ``)
		return err
	})
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		if id, hash, _ := e.storedIdentity(rows[name]); rows[name].storedID != "" && known[id] != hash {
			return []store.Finding{{
				Code: "row-ids-reused",
				Message: fmt.Sprintf("row %s of table %s has another event ID than when it was delivered; "+
					"rows that reuse the ID of a delivered row count as delivered and are not sent", name, e.Name),
				Fix: "if the table was truncated, follow the procedure in docs/guides/adopting.md without truncating again",
			}}, err
		}
	}
	return nil, err
}

// reportReuse logs the finding of diagnoseReuse when it appears. The caller holds s.maintaining.
func (s *Store) reportReuse(ctx context.Context) error {
	found, err := s.diagnoseReuse(ctx)
	if err != nil {
		return err
	}
	if len(found) > 0 && !s.reuseReported {
		s.cfg.Logger.Error("row IDs were reused, so events are not sent", "table", s.events.Name, "detail", found[0].Message, "hint", found[0].Fix)
	}
	s.reuseReported = len(found) > 0
	return nil
}
