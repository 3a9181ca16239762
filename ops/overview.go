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
	// Operations are the unfinished bulk operations.
	Operations []Operation
	// Failures groups the FAILED events by destination and cause, if FailuresRequest asks for them.
	Failures FailureReport
	// CanRetire reports that the caller can retire the table's destinations. It is false through a server.
	CanRetire bool
	// NoOpsTables reports that the ops tables, which previews require, are missing.
	NoOpsTables bool
	// ReportErr joins the errors of reading SLA, Breakers, Pauses, Operations and Status.Capture.
	ReportErr error
	// CausesErr is the error of reading Causes.
	CausesErr error

	heldGroups     []store.GroupHold // including those that Status omits
	hidesResponses bool
}

// maxDescribedFailures is the most FAILED events whose causes an Overview includes.
const maxDescribedFailures = 5000

// FailuresRequest returns the request for o.Failures, and false if Status has none or too many.
func (o Overview) FailuresRequest() (FailuresRequest, bool) {
	var n int64
	for _, d := range o.Status.Destinations {
		n += d.Failed.N
	}
	return FailuresRequest{By: "destination,cause"}, n > 0 && n <= maxDescribedFailures
}

// Overview reads the store's status once and derives the reports from it. It returns an error only
// if the status cannot be read, a table is locked or the server does not respond. The last two take
// at most five seconds. It needs no ops tables.
func (s *Service) Overview(ctx context.Context) (Overview, error) {
	return guarded(ctx, s.cfg, s.overview)
}

func (s *Service) overview(ctx context.Context) (Overview, error) {
	status, err := s.cfg.store.Status(ctx)
	if err != nil {
		return Overview{}, err
	}
	slices.SortStableFunc(status.Destinations, func(a, b store.DestinationStatus) int { return cmp.Compare(b.OldestPending, a.OldestPending) })
	o := Overview{Status: s.newSourceStatus(status), CanRetire: s.cfg.optional.retirer != nil, hidesResponses: s.cfg.hidesResponses(ctx)}
	for _, d := range status.Destinations {
		o.heldGroups = append(o.heldGroups, d.HeldGroups...)
	}
	s.setLastDeliveries(ctx, o.Status.Destinations)
	s.setQueues(ctx, o.Status.Destinations, status)
	var slaErr, breakersErr, pausesErr, captureErr error
	o.SLA, slaErr = s.SLAOf(ctx, status)
	o.Breakers, breakersErr = s.Breakers(ctx)
	o.Pauses, pausesErr = s.PausedDestinations(ctx)
	pausesErr = cmp.Or(pausesErr, s.markPausedSchedules(ctx, &o.Status))
	o.Status.Capture, captureErr = s.Capture(ctx)
	unfinished, operationsErr := s.ListOperations(ctx, ListOperationsRequest{Unfinished: true})
	o.Operations, o.NoOpsTables = unfinished.Operations, errors.Is(operationsErr, ErrNoOpsTables)
	o.ReportErr = errors.Join(slaErr, breakersErr, pausesErr, captureErr, unlessOpsMissing(operationsErr))
	o.Status.Processes, _ = s.ProcessesOf(ctx, status) // after an error, the versions are empty
	o.Causes, o.CausesErr = s.CausesOf(ctx, status, CausesRequest{})
	o.Status.Conditions = s.conditions(ctx, status)
	s.setBatches(ctx, &o.Status)
	if request, ok := o.FailuresRequest(); ok {
		o.Failures, _ = s.failures(ctx, request, status) // the status has their number
		for i, g := range o.Failures.Groups {
			o.Failures.Groups[i].Message = s.cfg.Redact(g.Message)
		}
	}
	return o, nil
}
