package web

import (
	"context"

	"github.com/outrider-dev/outrider/ops"
)

// RetryWaiting requires the ops tables.
func (s *Service) RetryWaiting(ctx context.Context, by ops.Actor, r ops.RetryWaitingRequest) (ops.RetryWaitingResult, error) {
	if err := s.Ready(ctx); err != nil {
		return ops.RetryWaitingResult{}, err
	}
	return s.Service.RetryWaiting(ctx, by, r)
}
