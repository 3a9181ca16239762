package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// A row written by hand may have any instant that the database takes; one that
// package time does not print would keep the whole list from being shown.
func TestFarYearsArePrinted(t *testing.T) {
	t.Parallel()
	far := time.Date(20000, 1, 2, 3, 4, 5, 6000, time.UTC)
	st := &fakeStore{entries: []store.Entry{{Row: "1", State: store.Failed, CreatedAt: far, LastFailure: far}}}
	for command, want := range map[string]int{"list": 2, "show 1": 3} {
		out := call(t, st, append(strings.Fields(command), "--db", db, "-o", "json")...)
		if strings.Count(out, `"20000-01-02T03:04:05.000006Z"`) != want {
			t.Error(out)
		}
	}
}

// goneStore is one in which the rows of all events were deleted.
type goneStore struct{ *fakeStore }

func (s goneStore) Show(ctx context.Context, id string) ([]store.Detail, error) {
	d, err := s.fakeStore.Show(ctx, id)
	for i := range d {
		d[i].Gone = true
	}
	return d, err
}

// An event whose row is gone is not shown as one without a payload, and nobody is
// told to retry it.
func TestShowGone(t *testing.T) {
	t.Parallel()
	got := call(t, goneStore{&fakeStore{}}, "show", "17", "--db", db)
	if !strings.Contains(got, "payload    (row deleted)") || strings.Contains(got, "outrider retry") || !strings.Contains(got, "outrider skip 17") {
		t.Error(got)
	}
}
