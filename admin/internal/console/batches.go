package console

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

func loadBatch(ctx context.Context, v *view) (ops.Batch, error) {
	return web.Cached(ctx, v.service, v.service.Batch, ops.BatchRequest{Name: v.Params.Get("name")})
}

// loadEventOrBatch shows the batch instead of a task that still follows it.
func loadEventOrBatch(ctx context.Context, v *view) error {
	err := from(loadEvent)(ctx, v)
	if !v.Tasks || !errors.Is(err, ops.ErrNotFound) {
		return err
	}
	b, batchErr := web.Cached(ctx, v.service, v.service.Batch, ops.BatchRequest{Then: v.Params.Get("id")})
	if batchErr != nil {
		return err
	}
	v.template, v.Data = "batch", b
	return nil
}

// skipBatchRequest does not trim the name, which can begin with a space.
func skipBatchRequest(v *view) ops.SkipBatchRequest {
	return ops.SkipBatchRequest{Name: v.Params.Get("subject"), Reason: v.Param("reason")}
}

func describeSkipBatch(ctx context.Context, v *view, p *prompt) error {
	b, err := web.Cached(ctx, v.service, v.service.Batch, ops.BatchRequest{Name: v.Params.Get("subject")})
	if err == nil {
		p.Warnings = append(p.Warnings, "Members: "+b.ProgressText()+".")
	}
	return err
}
