package ops

import "github.com/outrider-dev/outrider/internal/opsdb"

// Operations previews, starts and controls bulk operations.
type Operations struct {
	cfg     ServiceConfig
	db      *opsdb.DB
	queries *Queries
	audit   *AuditLog
}
