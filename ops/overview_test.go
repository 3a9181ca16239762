package ops_test

import (
	"context"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// statusCounter counts the calls of Status.
type statusCounter struct {
	store.SQLStore
	calls int
}

func (s *statusCounter) Status(ctx context.Context) (store.Status, error) {
	s.calls++
	return s.SQLStore.Status(ctx)
}

func TestOverviewAndLookup(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		q := newQueryFixture(f)
		counter := &statusCounter{SQLStore: f.store}
		service, err := ops.NewService(ops.ServiceConfig{Store: counter, DB: f.db, Dialect: f.dialect})
		f.check(err)
		overview, err := service.Overview(f.Context())
		f.check(err)
		f.check(overview.ReportErr)
		f.check(overview.CausesErr)
		equal(f, "reads of the status", counter.calls, 1)
		equal(f, "FAILED events", overview.Status.Destinations[0].Failed.N, 3)
		equal(f, "destination of the SLA", overview.SLA.Ages[0].Destination, "main")

		lookup := func(ctx context.Context, id string) []ops.EventDetail {
			events, err := q.service.Lookup(ctx, id)
			f.check(err)
			return events
		}
		equal(f, "events with an unknown ID", len(lookup(f.Context(), "99")), 0)
		equal(f, "state of a filtered event", lookup(f.Context(), "7")[0].Destinations[0].State, "EXCLUDED")
		equal(f, "header", lookup(f.Context(), "1")[0].Headers["tenant"], "acme")
		equal(f, "masked payload is hidden", lookup(ops.WithMask(f.Context(), ops.Mask{All: true}), "1")[0].Payload.Hidden, true)
	})
}

func TestUnreadableOperationsAreAReason(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		service := newQueryFixture(f).service
		f.exec(`alter table outbox_operations rename column verb to renamed`)
		overview, err := service.Overview(f.Context())
		f.check(err)
		equal(f, "check-failed", slices.ContainsFunc(overview.Reasons(), func(r ops.Finding) bool { return r.Code == "check-failed" }), true)
	})
}
