package console

import (
	"context"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

func loadSchemas(ctx context.Context, v *view) (ops.SchemaVersionList, error) {
	return web.Cached(ctx, v.service, v.service.SchemaVersions, ops.SchemaVersionsRequest{})
}

// HasSchemas reports whether a preview can validate events.
func (v *view) HasSchemas() bool { return v.service.Config().NewValidator != nil }
