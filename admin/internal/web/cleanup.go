package web

import (
	"context"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider/ops"
)

// The copies of an adopted table are stored as the source NAME.copies, with their own cleanup. They hold the
// same payloads, and can be the only rows that remain, so a request for a whole source covers them too.

// PauseCleanup also pauses the cleanup of the source's copies, unless the request names a table.
func (s *Service) PauseCleanup(ctx context.Context, by ops.Actor, r ops.CleanupRequest) (ops.CleanupChange, error) {
	return s.changeCleanup(ctx, r, func(each *ops.Service) (ops.CleanupChange, error) { return each.PauseCleanup(ctx, by, r) })
}

// ResumeCleanup covers the same jobs as PauseCleanup.
func (s *Service) ResumeCleanup(ctx context.Context, by ops.Actor, r ops.CleanupRequest) (ops.CleanupChange, error) {
	return s.changeCleanup(ctx, r, func(each *ops.Service) (ops.CleanupChange, error) { return each.ResumeCleanup(ctx, by, r) })
}

// CleanupJobs returns the jobs that ResumeCleanup would cover.
func (s *Service) CleanupJobs(ctx context.Context, r ops.CleanupRequest) ([]ops.CleanupJob, error) {
	all, err := s.changeCleanup(ctx, r, func(each *ops.Service) (c ops.CleanupChange, err error) {
		c.Jobs, err = each.CleanupJobs(ctx, r)
		return c, err
	})
	return all.Jobs, err
}

func (s *Service) changeCleanup(ctx context.Context, r ops.CleanupRequest, change func(*ops.Service) (ops.CleanupChange, error)) (ops.CleanupChange, error) {
	result, err := change(s.Service)
	name := s.Config().Source + ".copies"
	if r.Table != "" || !slices.Contains(s.site.SourceNames(), name) {
		return result, err
	}
	copies, copiesErr := s.site.Service(ctx, name, false)
	if copiesErr == nil {
		var more ops.CleanupChange
		more, copiesErr = change(copies.Service)
		result.Jobs = append(result.Jobs, more.Jobs...)
	}
	return result, errors.Join(err, copiesErr)
}
