package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

const retryWaitingCommand = "retry --waiting"

func loadDiagnosis(ctx context.Context, v *view) (ops.Overview, error) {
	return web.CachedFunc(ctx, v.service, "overview", v.service.Overview)
}

func loadCauses(ctx context.Context, v *view) (ops.CauseReport, error) {
	o, err := loadDiagnosis(ctx, v)
	return o.Causes, cmp.Or(err, o.CausesErr)
}

// causesOf copies the part of a cached report that concerns one destination.
func causesOf(r ops.CauseReport, name string) ops.CauseReport {
	return ops.CauseReport{
		Causes:  slices.DeleteFunc(slices.Clone(r.Causes), func(c ops.Cause) bool { return c.Destination != name }),
		Unknown: slices.DeleteFunc(slices.Clone(r.Unknown), func(u ops.UnknownCause) bool { return u.Destination != name }),
	}
}

// failuresPage shows the current errors above the FAILED events, unless the user filters those.
type failuresPage struct {
	failureReport
	Current ops.CauseReport
}

func loadFailuresPage(ctx context.Context, v *view) (p failuresPage, err error) {
	var causesErr error
	if p.failureReport, err = loadFailures(ctx, v); v.Param("where") == "" {
		p.Current, causesErr = loadCauses(ctx, v)
	}
	return p, cmp.Or(err, causesErr)
}

func retryWaitingRequest(v *view) ops.RetryWaitingRequest {
	return ops.RetryWaitingRequest{Destination: v.Param("subject"), Class: v.Param("class"), Reason: v.Param("reason")}
}
