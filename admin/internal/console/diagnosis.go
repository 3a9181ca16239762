package console

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
)

// How long a page waits for the diagnosis before it omits it. A live update waits longer, because the
// user already has the page. So does the overview, which has little else.
const shortWait, longWait = 2 * time.Second, 15 * time.Second

// diagnosis is the one diagnosis that all parts of a page share.
type diagnosis struct {
	web.Future[ops.Overview]
	started time.Time
}

// within returns the diagnosis if it ends within a time from its start.
func (d *diagnosis) within(ctx context.Context, limit time.Duration) (ops.Overview, error) {
	ctx, cancel := context.WithDeadline(ctx, d.started.Add(ctxtime.Limit(limit)))
	defer cancel()
	return d.Wait(ctx)
}

// startDiagnosis returns an error only if the page's other queries would also fail or wait.
func (v *view) startDiagnosis(ctx context.Context) error {
	v.diagnosis = &diagnosis{web.Start(ctx, v.service, "overview", v.service.Overview), time.Now()}
	if _, err := v.diagnosis.within(ctx, shortWait); err == nil || errors.As(err, new(*dbcheck.Obstacle)) {
		return err
	}
	return v.probe(ctx)
}

// optionalDiagnosis returns nil if the diagnosis is slow or has failed. The page then has a note.
func (v *view) optionalDiagnosis(ctx context.Context) *ops.Overview {
	limit := shortWait
	if v.waitsLong {
		limit = longWait
	}
	switch o, err := v.diagnosis.within(ctx, limit); {
	case err == nil:
		return &o
	case errors.Is(err, context.DeadlineExceeded):
		v.DiagnosisNote = "The diagnosis is slow, so this page omits its counts and findings."
	default:
		v.DiagnosisNote = "The diagnosis has failed, so this page omits its counts and findings: " + v.Site.Problem(err).Detail
	}
	return nil
}

// loadStatus returns the status of the diagnosis, or else a brief one.
func loadStatus(ctx context.Context, v *view) (ops.SourceStatus, error) {
	if o := v.optionalDiagnosis(ctx); o != nil {
		return o.Status, nil
	}
	return web.CachedFunc(ctx, v.service, "brief status", func(ctx context.Context) (ops.SourceStatus, error) {
		return v.service.Status(ctx, ops.StatusRequest{Brief: true})
	})
}

// probe returns an error if the database does not respond, or the table is locked.
func (v *view) probe(ctx context.Context) error {
	c := v.service.Config()
	_, err := web.CachedFunc(ctx, v.service, "probe", func(ctx context.Context) (none struct{}, _ error) {
		return none, dbcheck.Server{DB: c.DB, Dialect: c.Dialect}.Probe(ctx, c.Table)
	})
	return err
}

// databaseResponds reports whether a page has failed for another reason than an outage.
func (v *view) databaseResponds(ctx context.Context, failure error) bool {
	if v.service != nil && !errors.As(failure, new(*dbcheck.Obstacle)) {
		failure = v.probe(ctx)
	}
	obstacle, found := errors.AsType[*dbcheck.Obstacle](failure)
	return failure == nil || found && obstacle.Code == dbcheck.TableLocked
}
