package pgstore_test

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

func TestStartOutlivesJournalRetention(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	execAll(t, db, insertEvent)
	ses, err := s.Join(t.Context(), store.JoinParams{TTL: time.Minute, Grace: time.Minute, Destinations: []store.Destination{{Name: "late", FromNow: true}}})
	if err == nil {
		err = ses.Leave(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	execAll(t, db, `update outbox_journal set settled_at = settled_at - interval '1 year'`)
	if err := s.Maintain(t.Context()); err != nil {
		t.Fatal(err)
	}
	if page, err := s.List(t.Context(), store.ListParams{State: store.Excluded}); err != nil || len(page.Entries) != 1 {
		t.Errorf("excluded: %+v, %v", page, err)
	}
}
