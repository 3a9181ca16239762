package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

const retryWaitingCommand = "retry --waiting"

func loadCauses(ctx context.Context, v *view) (ops.CauseReport, error) {
	status, err := loadStatus(ctx, v)
	if err != nil {
		return ops.CauseReport{}, err
	}
	return web.CachedFunc(ctx, v.service, "causes", func(ctx context.Context) (ops.CauseReport, error) {
		return v.service.CausesOf(ctx, status.StoreStatus(), ops.CausesRequest{})
	})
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

// currentCause returns the error that delays a destination, or "".
func currentCause(d destination, noun string) (string, fix) {
	switch {
	case len(d.Current.Causes) > 0:
		c := d.Current.Causes[0]
		return "of an error that affects " + counted(c.Events, noun) + ": " + clip(c.Error), fix{"See the error", "/failures"}
	case len(d.Current.Unknown) > 0:
		return "of a cause that is not recorded", fix{"Run the doctor", "/doctor"}
	}
	return "", fix{}
}

func retryWaitingRequest(v *view) ops.RetryWaitingRequest {
	return ops.RetryWaitingRequest{Destination: v.Param("subject"), Class: v.Param("class"), Reason: v.Param("reason")}
}
