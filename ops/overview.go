package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// Overview is the status of a table, with the reports that explain its backlog.
type Overview struct {
	Status   SourceStatus
	SLA      SLAReport
	Breakers BreakerReport
	Pauses   []DestinationPause
	Causes   CauseReport
	// Operations are the unfinished bulk operations. They are omitted if they cannot be read.
	Operations []Operation
	// CanRetire reports that the caller can retire the table's destinations. It is false through a server.
	CanRetire bool
	// ReportErr joins the errors of reading SLA, Breakers, Pauses and Status.Capture.
	ReportErr error
	// CausesErr is the error of reading Causes.
	CausesErr error
}

// Overview reads the store's status once and derives the reports from it. It returns an error
// only if the status cannot be read, and it needs no ops tables. The reports are empty unless
// the store is a store.Scanner.
func (s *Service) Overview(ctx context.Context) (Overview, error) {
	status, err := s.storeStatus(ctx)
	if err != nil {
		return Overview{}, err
	}
	slices.SortStableFunc(status.Destinations, func(a, b store.DestinationStatus) int { return cmp.Compare(b.OldestPending, a.OldestPending) })
	o := Overview{Status: s.newSourceStatus(status), CanRetire: s.cfg.optional.retirer != nil}
	if s.cfg.optional.scanner == nil {
		return o, nil
	}
	var slaErr, breakersErr, pausesErr, captureErr error
	o.SLA, slaErr = s.SLAOf(ctx, status)
	o.Breakers, breakersErr = s.Breakers(ctx)
	o.Pauses, pausesErr = s.PausedDestinations(ctx)
	o.Status.Capture, captureErr = s.Capture(ctx)
	o.ReportErr = errors.Join(slaErr, breakersErr, pausesErr, captureErr)
	o.Status.Processes, _ = s.ProcessesOf(ctx, status) // after an error, the versions are empty
	o.Causes, o.CausesErr = s.CausesOf(ctx, status, CausesRequest{})
	unfinished, _ := s.ListOperations(ctx, ListOperationsRequest{Unfinished: true})
	o.Operations = unfinished.Operations
	return o, nil
}
