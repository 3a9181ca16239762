package ops_test

import (
	"context"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// finishingBlocker reports row 2 in another state when that row is read alone,
// as if it had changed after the events behind it were read.
type finishingBlocker struct {
	store.SQLStore
	state store.State
}

func (s finishingBlocker) Scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	page, err := s.SQLStore.Scan(ctx, p)
	if slices.Equal(p.Rows, []string{"2"}) {
		for i := range page.Events {
			page.Events[i].State = s.state
		}
	}
	return page, err
}

func TestFinishedBlockerIsNotNamed(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		q := newQueryFixture(f)
		for state, blocks := range map[store.State]bool{
			store.Failed: true, store.InHand: true, store.Published: false, store.Discarded: false, store.Excluded: false,
		} {
			service, err := ops.NewService(ops.ServiceConfig{Store: finishingBlocker{f.store, state}, DB: f.db, Dialect: f.dialect})
			f.check(err)
			q.service = service
			equal(f, "explain names a blocker that is "+state.String(), q.explain("5").Head != nil, blocks)
			list, err := service.BlockedKeys(f.Context(), ops.BlockedKeysRequest{})
			f.check(err)
			equal(f, "a key is blocked by a row that is "+state.String(), len(list.Keys) == 1, blocks)
		}
	})
}

// releasedHeads reports each FAILED event as one that its relay has released.
type releasedHeads struct{ store.SQLStore }

func (s releasedHeads) Scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	page, err := s.SQLStore.Scan(ctx, p)
	for i := range page.Events {
		if e := &page.Events[i]; e.State == store.Failed {
			e.State, e.Class, e.Message = store.Waiting, "held", ""
		}
	}
	return page, err
}

func TestKeyOfReleasedEventIsNotListed(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		newQueryFixture(f)
		service, err := ops.NewService(ops.ServiceConfig{Store: releasedHeads{f.store}, DB: f.db, Dialect: f.dialect})
		f.check(err)
		list, err := service.BlockedKeys(f.Context(), ops.BlockedKeysRequest{})
		f.check(err)
		equal(f, "blocked keys", len(list.Keys), 0)
	})
}
