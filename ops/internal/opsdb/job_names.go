package opsdb

import (
	"context"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// JobNames returns the cleanup jobs that have been run or paused, sorted.
func (d *DB) JobNames(ctx context.Context) ([]string, error) {
	return selectRows(ctx, d, sqldb.OneColumn[string], `select job from outbox_cleanup_jobs order by job`)
}
