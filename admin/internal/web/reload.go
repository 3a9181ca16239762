package web

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
)

const auditTimeout = 3 * time.Second

// Reload reloads the configuration on behalf of the caller.
func (s *Site) Reload(ctx context.Context) error {
	if s.OnReload == nil {
		return NewProblem(http.StatusConflict, "this server cannot reload its configuration", "use the admin address of a relay that was started with outrider run")
	}
	if err := s.OnReload(ctx); err != nil {
		s.auditReload(ctx, "failed")
		return NewProblem(http.StatusConflict, "the previous configuration stays in use: "+err.Error(),
			cmp.Or(outrider.Hint(err), "correct the file and reload again"))
	}
	s.auditReload(ctx, "done")
	return nil
}

// auditReload only logs its failures, because a reload may be the fix for an unreachable database.
func (s *Site) auditReload(ctx context.Context, outcome string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.Limit(auditTimeout))
	defer cancel()
	by := CallerOf(ctx).Actor()
	s.Logger.InfoContext(ctx, "reload requested", "principal", by.Name, "address", by.Origin, "outcome", outcome)
	var all sync.WaitGroup
	for _, name := range s.SourceNames() {
		all.Go(func() {
			service, err := s.Service(ctx, name, false)
			if err == nil {
				err = service.Record(ctx, by, ops.AuditRecord{Action: "config.reload", Outcome: outcome})
			}
			if err != nil && !errors.Is(err, ops.ErrNoOpsTables) {
				s.Logger.WarnContext(ctx, "cannot audit the reload", "source", name, "error", s.Redact(err.Error()))
			}
		})
	}
	all.Wait()
}
