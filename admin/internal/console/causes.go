package console

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/ops"
)

const retryWaitingCommand = "retry --waiting"

// causesOf copies the part of a cached report that concerns one destination.
func causesOf(r ops.CauseReport, name string) ops.CauseReport {
	return ops.CauseReport{
		NoWorker: r.NoWorker,
		Causes:   slices.DeleteFunc(slices.Clone(r.Causes), func(c ops.Cause) bool { return c.Destination != name }),
		Unknown:  slices.DeleteFunc(slices.Clone(r.Unknown), func(u ops.UnknownCause) bool { return u.Destination != name }),
	}
}

// failuresPage shows the current errors above the FAILED events, unless the user filters those.
type failuresPage struct {
	failureReport
	Current ops.CauseReport
}

func loadFailuresPage(ctx context.Context, v *view) (p failuresPage, err error) {
	if p.failureReport, err = loadFailures(ctx, v); err != nil || v.Param("where") != "" {
		return p, err
	}
	if o := v.optionalDiagnosis(ctx); o != nil {
		p.Current = o.Causes
		if o.CausesErr != nil {
			v.DiagnosisNote = "The current errors could not be read: " + v.Site.Problem(o.CausesErr).Detail
		}
	}
	return p, nil
}

func retryWaitingRequest(v *view) ops.RetryWaitingRequest {
	return ops.RetryWaitingRequest{Destination: v.Param("subject"), Class: v.Param("class"), Reason: v.Param("reason")}
}
