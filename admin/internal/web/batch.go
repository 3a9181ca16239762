package web

import (
	"context"

	"github.com/outrider-dev/outrider/ops"
)

// SkipBatch requires the ops tables.
func (s *Service) SkipBatch(ctx context.Context, by ops.Actor, r ops.SkipBatchRequest) (ops.SkipBatchResult, error) {
	if err := s.Ready(ctx); err != nil {
		return ops.SkipBatchResult{}, err
	}
	return s.Service.SkipBatch(ctx, by, r)
}
